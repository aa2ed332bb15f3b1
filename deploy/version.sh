#!/usr/bin/env bash
# Prints the version of this checkout, in a form that Go, Python, Debian and images all accept. The Python
# package states the next release, such as 1.2.3. A commit with the tag v1.2.3 or v1.2.3-rc1 has that version.
# Any other commit is v1.2.3-devTIME, where the commit's time orders the versions.
set -euo pipefail
cd "$(dirname "$0")/.."
next=$(sed -n 's/^version = "\(.*\)"$/\1/p' client/python/pyproject.toml)
if ! tag=$(git describe --tags --exact-match --match 'v[0-9]*' 2>/dev/null); then
  echo "v$next-dev$(git log -1 --format=%ct 2>/dev/null || echo 0)"
elif [[ $tag =~ ^v"$next"(-rc[0-9]+)?$ ]]; then
  echo "$tag"
else
  echo "the tag $tag does not fit version $next in client/python/pyproject.toml: tag v$next or v$next-rcN, or change that file" >&2
  exit 1
fi
