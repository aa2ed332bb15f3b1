#!/usr/bin/env bash
# pack.sh VERSION DIR packs the chart as DIR/framedb-VERSION.tgz, without the v. Its default image is that of the release.
# It needs no Helm, and gives the same bytes for the same SOURCE_DATE_EPOCH.
set -euo pipefail
die() { echo "pack: $1" >&2; exit 2; }
[ $# = 2 ] || die "usage: pack.sh VERSION DIR"
[[ $1 =~ ^v[0-9]+\.[0-9]+\.[0-9]+(-[a-z0-9]+)?$ ]] || die "$1 is not a version: give one such as v1.2.3 or v1.2.3-rc1"
version=$1
here=$(dirname "$0")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

cp -r "$here/framedb" "$work"
cp "$here/../../LICENSE" "$work/framedb"
sed -i "s/^version: .*/version: ${version#v}/; s/^appVersion: .*/appVersion: $version/" "$work/framedb/Chart.yaml"
sed -i "s|^image: .*|image: localhost/framedb:$version|" "$work/framedb/values.yaml"

mkdir -p "$2"
tar -c -C "$work" --sort=name --mtime="@${SOURCE_DATE_EPOCH:-$(date +%s)}" --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX framedb |
  gzip -n >"$2/framedb-${version#v}.tgz"
