#!/usr/bin/env bash
# build.sh VERSION FILE builds the static binary. GOOS and GOARCH select the platform.
#
# deploy/goflags has the flags of every build and test. Its tags omit gin's msgpack codec and
# kustomize's plugins. Both are unused, and plugins keep the linker from dropping unused methods.
# Its -gcflags turn off DWARF debug information, which the linker drops anyway. That makes a cold build faster.
set -euo pipefail
[ $# = 2 ] || { echo "usage: build.sh VERSION FILE" >&2; exit 2; }
out=$(realpath -m "$2")
cd "$(dirname "$0")/.."
commit=
if [ -e .git ]; then commit=$(git rev-parse HEAD 2>/dev/null || true); fi
agent=github.com/framedb/framedb/agent
GOFLAGS=$(<deploy/goflags) CGO_ENABLED=0 \
  go build -ldflags "-s -w -X $agent.version=$1 -X $agent.commit=$commit" -o "$out" ./agent/cmd/framedb
