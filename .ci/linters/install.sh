# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Installs pinned linters below $tools, one directory per version. Sourced by .ci/lint.
# Each from_* function sets $program to the executable, or exits with status 2.

# from_pypi PACKAGE VERSION
from_pypi() {
  local directory=${tools:?}/$1-$2
  program=$directory/bin/$1
  [ -x "$program" ] && return
  python3 -c 'import ensurepip' 2>/dev/null || need_packages python3-venv
  say "Installing $1 $2 from PyPI"
  python3 -m venv --clear "$directory" \
    && "$directory/bin/python" -m pip install -q --disable-pip-version-check "$1==$2" && return
  say "Could not install $1 $2; see above." >&2
  exit 2
}

# beside_program REQUIREMENT...: adds libraries to the virtual environment of the last from_pypi.
beside_program() {
  local directory=${program%/bin/*}
  [ "$(cat "$directory/libraries" 2>/dev/null)" = "$*" ] && return
  say "Installing $* from PyPI"
  "$directory/bin/python" -m pip install -q --disable-pip-version-check --no-compile "$@" \
    && echo "$*" >"$directory/libraries" && return
  say "Could not install $*; see above." >&2
  exit 2
}

# from_conda PACKAGE VERSION [EXECUTABLE]
from_conda() {
  local directory=${tools:?}/$1-$2
  program=$directory/bin/${3:-$1}
  [ -x "$program" ] && return
  if ! command -v micromamba >/dev/null; then
    say "$1 comes from conda-forge: install micromamba and run this again." >&2
    exit 2
  fi
  say "Installing $1 $2 from conda-forge"
  micromamba create -q -y -r "$tools/conda" -p "$directory" --override-channels -c conda-forge "$1=$2" && return
  say "Could not install $1 $2; see above." >&2
  exit 2
}

# in_conda ARGUMENT...: runs $program in its conda environment, where the Node.js tools look for their files.
in_conda() {
  local prefix=${program%/bin/*}
  CONDA_PREFIX=$prefix PATH=$prefix/bin:$PATH "$program" "$@"
}
