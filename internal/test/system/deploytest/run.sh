#!/usr/bin/env bash
# run.sh [compose] [systemd] builds the last commit and the latest release, and tests both engines or the given one.
# Each test runs in a lab of its own. With DEPLOY_HERE=1 it uses this machine's Docker and systemd instead,
# and installs and removes packages, so set that only on a machine that you can throw away.
set -euo pipefail
cd "$(dirname "$0")/../../../.."
[ $# -gt 0 ] || set -- compose systemd

cache=${DEPLOY_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/framedb-deploy}
step=$PWD/internal/dev/step.sh
as_root=()
[ "$(id -u)" = 0 ] || as_root=(sudo --preserve-env env "PATH=$PATH:/usr/sbin")

work=$(mktemp -d)
trap '"${as_root[@]}" rm -rf --one-file-system "$work"' EXIT
chmod 755 "$work"

commit=$(sed -nE 's/^const latestRelease = "([0-9a-f]+)"$/\1/p' internal/test/testkit/agenttest/release.go)
release=$cache/release-$commit
if [ ! -e "$release" ]; then
  rm -rf "$release.new"
  mkdir -p "$release.new"
  git archive "$commit" | tar -x -C "$release.new"
  "$step" deploy-release "Building the release $commit" internal/test/system/deploytest/package.sh "$release.new" v0.0.0 "$release.new"
  mv "$release.new" "$release"
fi
cp -a "$release" "$work/release"

git clone --quiet --depth 1 "file://$PWD" "$work/checkout"
"$step" deploy-package "Building the package" internal/test/system/deploytest/package.sh "$work/checkout" "$(deploy/version.sh)" "$work"
"$step" deploy-test "Building the tests" go test -c -vet=off -tags deploy -o "$work/test" ./internal/test/system/deploytest
internal/dev/copy-python.sh "$work/python"
(umask 022 && "$work/python/bin/pip" install --quiet --disable-pip-version-check numpy)

internal/dev/require.sh lintian lintian
"$step" deploy-lintian "Checking the package with lintian" lintian --allow-root --fail-on error "$work/framedb.deb"

if [ "${DEPLOY_HERE:-}" = 1 ]; then
  internal/dev/require.sh ffmpeg ffmpeg
else
  [ -e /sys/fs/cgroup/cpuset/tasks ] || { echo "the lab needs cgroup v1; on a machine that you can throw away, set DEPLOY_HERE=1" >&2; exit 1; }
  internal/dev/require.sh mmdebstrap mmdebstrap
  internal/dev/require.sh dpkg-scanpackages dpkg-dev
  internal/dev/require.sh /usr/share/keyrings/debian-archive-keyring.gpg debian-archive-keyring
  python3 -m pip --version >/dev/null 2>&1 || internal/dev/require.sh /usr/bin/pip3 python3-pip
  "$step" deploy-roots "Making the lab's file systems in $cache" "${as_root[@]}" internal/test/system/deploytest/roots.sh "$cache"
  # The lab builds the image from this machine's module cache. The tests alone need only a part of it.
  "$step" deploy-modules "Downloading Go's modules for the lab" go mod download
fi

status=0
for engine; do
  flags=(-test.v -test.timeout 90m -test.run "^Test${engine^}")
  if [ "${DEPLOY_HERE:-}" = 1 ]; then
    "$work/test" -files "$work" "${flags[@]}" || status=$?
  else
    "${as_root[@]}" internal/test/system/deploytest/lab.sh "$engine" "$cache" "$work" "$(go env GOMODCACHE)" "${flags[@]}" || status=$?
  fi
done
echo "test-deploy: $SECONDS s"
exit "$status"
