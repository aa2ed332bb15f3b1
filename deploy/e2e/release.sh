#!/usr/bin/env bash
# release.sh DIR puts the latest release into DIR: its chart as deploy/helm, and its agent as the image DIR/image.tar.
set -euo pipefail
out=$1
cd "$(dirname "$0")/../.."
commit=$(sed -n 's/.*latestRelease *= "\(.*\)".*/\1/p' internal/testkit/agenttest/release.go)

mkdir "$out"
git archive "$commit" | tar -x -C "$out"

binary=${XDG_CACHE_HOME:-$HOME/.cache}/framedb-release-$commit/framedb # where the system tests keep it
if [ ! -x "$binary" ]; then
  binary=$out/framedb
  "$out/deploy/build.sh" "$commit" "$binary"
fi
KUBELAB_SCRATCH=1 deploy/e2e/lab/image.sh framedb:release "$out/image.tar" "$binary"
