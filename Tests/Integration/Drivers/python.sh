# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# The Python environments of the integration suites. Sourced after Tests/Tools/lib.sh.

# A module is compiled when it is first imported, once for all processes, and not into the source directories.
export PYTHONPYCACHEPREFIX=${project:?}/.build-drivers/bytecode
unset PYTHONDONTWRITEBYTECODE

# venv_pip DIRECTORY ARGUMENT...: runs pip for a virtual environment, which has no copy of its own.
venv_pip() { python3 -m pip --python "$1/bin/python" --quiet --disable-pip-version-check "${@:2}"; }

# install_venv DIRECTORY REQUIREMENT...: creates a virtual environment, unless it exists with these requirements.
install_venv() {
  local directory=$1
  shift
  [ ! -x "$directory/bin/python" ] || [ "$(cat "$directory/requirements" 2>/dev/null)" != "$*" ] || return 0
  python3 -c 'import pip' 2>/dev/null || (need_packages python3-pip) || return
  say "Installing $* from PyPI into ${directory#"$project"/}"
  python3 -m venv --clear --without-pip "$directory" && venv_pip "$directory" install --no-compile "$@" \
    && echo "$*" >"$directory/requirements"
}

# install_driver_wheel VENV DIRECTORY: builds the session driver's wheel, and installs it into DIRECTORY/site.
install_driver_wheel() {
  (cd "$project/Sources/Drivers/python" && "$1/bin/python" -m hatchling build -t wheel -d "$2/dist" >/dev/null) \
    && venv_pip "$1" install --no-compile --no-deps --target "$2/site" "$2"/dist/*.whl
}
