#!/usr/bin/env bash
# deb.sh VERSION ARCH BINARY DIR packs BINARY into DIR/framedb_VERSION_ARCH.deb.
set -euo pipefail
[ $# = 4 ] || { echo "usage: deb.sh VERSION ARCH BINARY DIR" >&2; exit 2; }
version=${1#v}
DEB_VERSION=${version/-/\~} # Debian sorts 1.2.3~rc1 before 1.2.3
ARCH=$2 BINARY=$(realpath "$3")
file=$(realpath "$4")/framedb_${version}_$ARCH.deb # without the tilde, which GitHub replaces in the name of a release's file
GENERATED=$(mktemp -d)
trap 'rm -rf "$GENERATED"' EXIT
export DEB_VERSION ARCH BINARY GENERATED
cd "$(dirname "$0")/../.."

# Debian requires a changelog. Its date is the commit's, so that two builds agree.
gzip -9 --no-name >"$GENERATED/changelog.gz" <<TEXT
framedb ($DEB_VERSION) unstable; urgency=medium

  * docs/CHANGELOG.md in the source says what has changed.

 -- $(sed -n 's/^maintainer: //p' deploy/package/nfpm.yaml)  $(date --utc --rfc-email --date "@$(git log -1 --format=%ct 2>/dev/null || date +%s)")
TEXT

deploy/licenses.sh | gzip -9 --no-name >"$GENERATED/third-party-licenses.txt.gz"

# The completions come from a program that this machine can run.
native=$BINARY
if [ "$ARCH" != "$(go env GOHOSTARCH)" ]; then
  native=$GENERATED/framedb
  env -u GOOS -u GOARCH deploy/build.sh "$1" "$native"
fi
for shell in bash zsh fish; do "$native" completion $shell >"$GENERATED/$shell"; done

env -u GOOS -u GOARCH go run github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.47.0 package -f deploy/package/nfpm.yaml -p deb -t "$file"
