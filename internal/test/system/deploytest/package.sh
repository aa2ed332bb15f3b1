#!/usr/bin/env bash
# package.sh TREE VERSION OUT builds a tree with its own scripts. It makes OUT/framedb.deb, and OUT/out as the Dockerfile's stage "build" does.
set -euo pipefail
[ $# = 3 ] || { echo "usage: package.sh TREE VERSION OUT" >&2; exit 2; }
tree=$1 version=$2 out=$3

"$tree/deploy/build.sh" "$version" "$out/out/usr/bin/framedb"
"$tree/deploy/package/deb.sh" "$version" "$(go env GOARCH)" "$out/out/usr/bin/framedb" "$out"
mv "$out"/framedb_*.deb "$out/framedb.deb"
