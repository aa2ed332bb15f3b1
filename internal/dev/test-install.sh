#!/usr/bin/env bash
# Installs the last commit in the four ways that need no checkout, and runs the main job with each:
# the README, the manual's jobs on directories, and the tutorial with its camera.
# It unpacks the .deb into a temporary directory, and starts no service. Only the minimal Debian needs root.
set -euo pipefail
cd "$(dirname "$0")/../.."
unset PYTHONPATH
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

git clone --quiet . "$work/clone"
cd "$work/clone"
version=$(deploy/version.sh)

# main_job BINARY REQUIREMENT runs these pages with this binary, and this package in a new environment.
main_job() {
  python3 -m venv --clear "$work/venv"
  "$work/venv/bin/pip" install --quiet --disable-pip-version-check --no-compile "$2" pyarrow
  for page in README.md docs/jobs/quickstart.md docs/cameras/tutorial.md; do
    FRAMEDB_TEST_BINARY=$1 "$work/venv/bin/python" client/python/tests/manual.py "$page"
  done
}

url="git+file://localhost$work/clone#subdirectory=client/python"

echo "pip from a git URL, which builds the command:"
main_job "$work/venv/bin/framedb" "framedb[images,video] @ $url"

export FRAMEDB_CLIENT_ONLY=1
echo "go install, and the client alone from a git URL:"
GOBIN=$work/go go install ./agent/cmd/framedb
main_job "$work/go/framedb" "framedb[images,video] @ $url"

echo "The .deb and the pure wheel:"
deploy/build.sh "$version" "$work/framedb"
deploy/package/deb.sh "$version" "$(go env GOARCH)" "$work/framedb" "$work"
dpkg-deb --extract "$work"/framedb_*.deb "$work/deb"
"$work/venv/bin/pip" wheel --quiet --disable-pip-version-check --no-deps --wheel-dir "$work" ./client/python
wheels=("$work"/framedb-*.whl)
main_job "$work/deb/usr/bin/framedb" "${wheels[0]}[images,video]"

echo "The wheel with the command, for an ordinary user of a minimal Debian:"
FRAMEDB_CLIENT_ONLY=0 FRAMEDB_WHEEL_BINARY=$work/framedb \
  "$work/venv/bin/pip" wheel --quiet --disable-pip-version-check --no-deps --wheel-dir "$work/linux" ./client/python
internal/dev/test-newcomer.sh "$work"/linux/framedb-*.whl
