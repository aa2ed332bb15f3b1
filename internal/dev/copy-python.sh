#!/usr/bin/env bash
# copy-python.sh DIR copies the installation of this machine's python3 into DIR, with pip and no other package.
# It is for tests on a minimal Debian, whose own Python is too old for the client.
set -euo pipefail
[ $# = 1 ] || { echo "usage: copy-python.sh DIR" >&2; exit 2; }

prefix=$(python3 -c 'import sys; print(sys.base_prefix)')
case $prefix in
  /usr | /usr/local) echo "python3 shares $prefix with other programs: put one from pyenv, uv or conda-forge first in PATH" >&2; exit 1 ;;
esac

mkdir -p "$1"
tar -c -C "$prefix" --exclude site-packages --exclude './bin/pip*' --exclude EXTERNALLY-MANAGED . | tar -x -C "$1" --no-same-owner --keep-directory-symlink
"$1/bin/python3" -m ensurepip >/dev/null

# pip's own script names the path of its Python, which is another one in a container.
# shellcheck disable=SC2016
printf '#!/bin/sh\nexec "${0%%/*}/python3" -m pip "$@"\n' >"$1/bin/pip"
chmod +x "$1/bin/pip"
chmod -R a+rX "$1"
