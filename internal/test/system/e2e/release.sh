#!/usr/bin/env bash
# release.sh FORMAT DIR puts a release into DIR: its chart as deploy/helm, and its agent as the image DIR/image.tar.
# FORMAT is "latest", or the number of an older data format.
set -euo pipefail
format=$1 out=$2
cd "$(dirname "$0")/../../../.."
commit=$(sed -nE 's/^(const '"$format"'Release =|\s+'"$format"':) +"([0-9a-f]+)".*/\2/p' internal/test/testkit/agenttest/release.go)

mkdir "$out"
git archive "$commit" | tar -x -C "$out"

binary=${XDG_CACHE_HOME:-$HOME/.cache}/framedb-release-$commit/framedb # where the system tests keep it
if [ ! -x "$binary" ]; then
  binary=$out/framedb
  "$out/deploy/build.sh" "$commit" "$binary"
fi
KUBELAB_SCRATCH=1 internal/test/system/e2e/lab/image.sh framedb:release "$out/image.tar" "$binary"
