# SPDX-License-Identifier: Apache-2.0
"""A second cookie, which has the id of a guest's adopted session until that session changes.

Overlapping requests adopt a guest's signed cookie under different ids. If one that only reads replaced the session
cookie, it would undo another's change or login. The second cookie counts only beside the signed cookie that it names.
"""
from __future__ import annotations

import hashlib
from collections.abc import Mapping

SUFFIX = "_holdfast"


def value(signed_cookie: str, session_id: str) -> str:
    return f"{session_id}.{hashlib.sha256(signed_cookie.encode(errors='replace')).hexdigest()[:16]}"


def find_id(cookies: Mapping[str, str], session_cookie_name: str) -> str | None:
    sent, signed_cookie = cookies.get(session_cookie_name + SUFFIX), cookies.get(session_cookie_name)
    if not sent or not signed_cookie:
        return None
    session_id = sent.partition(".")[0]
    return session_id if sent == value(signed_cookie, session_id) else None
