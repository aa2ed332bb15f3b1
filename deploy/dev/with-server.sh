#!/usr/bin/env bash
# with-server.sh PACKAGE COMMAND... runs a command with a Redis or Valkey from conda-forge in place
# of the system's. PACKAGE is a conda specification, such as redis-server=8.8.
set -euo pipefail
[ $# -ge 2 ] || { echo "usage: with-server.sh PACKAGE COMMAND..." >&2; exit 2; }
command -v micromamba >/dev/null || { echo "micromamba is missing: install it, to get $1 from conda-forge" >&2; exit 1; }
prefix=$(realpath -m "$(dirname "$0")/../../.cache/servers/${1//[^a-z0-9.]/-}")
[ -d "$prefix/bin" ] || micromamba create -y -q -p "$prefix" --override-channels -c conda-forge "$1"
mkdir -p "$prefix/path" # only these programs, not the package's dependencies
for program in server sentinel cli benchmark; do
  found=$prefix/bin/redis-$program
  [ -e "$found" ] || found=$prefix/bin/valkey-$program
  [ ! -e "$found" ] || ln -sf "$found" "$prefix/path/redis-$program"
done
shift
PATH=$prefix/path:$PATH
redis-server --version
exec "$@"
