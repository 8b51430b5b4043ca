# SPDX-License-Identifier: Apache-2.0
"""The conformance app for Starlette."""
import asyncio
import inspect
import json

import common
import jinja2
import uvicorn
from starlette.applications import Starlette
from starlette.responses import JSONResponse, Response, StreamingResponse
from starlette.routing import Route

from holdfast_starlette import Holdfast, SessionMiddleware, Starsessions, session_lock, session_lock_exempt

# starsessions knows no users, so an app that uses it keeps the user's id in the session.
USER_KEY = "user_id"
holdfast = Holdfast(
    **common.OPTIONS, **({"lifetime": common.IDLE} if common.IDLE else {}), user_key=USER_KEY,
    migrate=Starsessions(database=common.LEGACY_DATABASE) if common.MIGRATES else None)


async def do(request):
    session = request.session

    async def devices():
        return common.describe(await holdfast.devices(await holdfast.user(request), request))

    async def revoke(handle):
        await holdfast.revoke(await holdfast.user(request), handle)

    async def log_out_others():
        await holdfast.logout_everywhere(await holdfast.user(request), but=request)

    queries = {
        "get": session.get,
        "render": lambda key: jinja2.Template("{{ request.session.%s }}" % key).render(request=request) or None,
        "count": lambda key: common.count(session, key),
        "user": lambda: holdfast.user(request),
        "devices": devices,
        "loginFailed": lambda name: holdfast.count_failed_login(name, request),
    }
    actions = {
        "set": session.__setitem__,
        "append": lambda key, text: session.update({key: session.get(key, "") + text}),
        "delete": lambda key: session.pop(key, None),
        "login": lambda name: holdfast.login(request, name),
        "logout": lambda: holdfast.logout(request),
        "rotate": lambda: holdfast.rotate(request),
        "clear": session.clear,
        "expire": lambda seconds: holdfast.set_lifetime(request, seconds),
        "revoke": revoke,
        "logoutOthers": log_out_others,
        "logoutEverywhere": holdfast.logout_everywhere,
        "release": lambda: holdfast.release(request),
        "gate": lambda name: asyncio.to_thread(common.gate, name),
        "fail": common.fail,
    }
    if common.IS_LEGACY:
        queries["user"] = lambda: session.get(USER_KEY)
        actions["login"] = lambda name: session.update({USER_KEY: name})
    results = []
    for step, *arguments in json.loads(request.query_params["steps"]):
        if step == "stream":
            return StreamingResponse(common.stream(results, *arguments))
        result = (queries.get(step) or actions[step])(*arguments)
        if inspect.isawaitable(result):
            result = await result
        results.append(result if step in queries else None)
    return JSONResponse(results)


@session_lock_exempt
async def unlocked(request):
    return await do(request)


@session_lock(wait=20)
async def patient(request):
    return await do(request)


app = Starlette(routes=[Route("/ready", lambda request: Response()), Route("/do", do), Route("/unlocked", unlocked),
                        Route("/patient", patient), Route("/page", do), Route("/listed", do)])
if common.IS_LEGACY:
    import redis.asyncio
    import starsessions
    from starsessions.stores.redis import RedisStore
    app.add_middleware(starsessions.SessionAutoloadMiddleware)
    app.add_middleware(starsessions.SessionMiddleware, lifetime=3600,
                       store=RedisStore(connection=redis.asyncio.from_url(common.LEGACY_URL)))
else:
    app.add_middleware(SessionMiddleware, holdfast=holdfast)
uvicorn.run(app, host="127.0.0.1", port=common.PORT, log_level="warning")
