#!/usr/bin/env bash
# roots.sh CACHE [PART...] makes the file systems and package folders that lab.sh needs, unless CACHE has them.
# It is the only step of the lab that uses the network, for Debian's packages and Python's wheels.
set -euo pipefail
[ $# -ge 1 ] || { echo "usage: roots.sh CACHE [PART...]" >&2; exit 2; }
cache=$(realpath -m "$1")
shift
cd "$(dirname "$0")/../../../.."

debian=${DEBIAN_MIRROR:-http://deb.debian.org/debian}
keyring=/usr/share/keyrings/debian-archive-keyring.gpg

# bootstrap DIR SUITE [PACKAGE...] installs a minimal Debian that knows no name server and no source of packages.
bootstrap() {
  local dir=$1 suite=$2
  shift 2

  mmdebstrap --quiet --variant=minbase --skip=chroot/mount --keyring="$keyring" ${1:+--include="$*"} \
    --aptopt='Acquire::Check-Valid-Until "false"' --dpkgopt=force-unsafe-io \
    --dpkgopt='path-exclude=/usr/share/man/*/*' --dpkgopt='path-exclude=/usr/share/locale/*/*' "$suite" "$dir" "$debian"
  : >"$dir/etc/resolv.conf"
  : >"$dir/etc/apt/sources.list"
}

# The machine of a user of Docker. It also boots the server.
make_host() {
  bootstrap "$1" trixie docker.io docker-cli docker-compose docker-buildx iptables iproute2 procps sudo \
    python3 ffmpeg systemd-container
}

# A server that boots with systemd, and installs from the folder "debs".
make_server() {
  bootstrap "$1" bookworm systemd systemd-sysv dbus sudo iproute2 procps
  echo 'deb [trusted=yes] file:/debs ./' >"$1/etc/apt/sources.list"
}

# It stands in for debian:12-slim, and installs from the folder "debs", which the host serves on Docker's bridge.
make_debian() {
  bootstrap "$1" bookworm
  printf '#!/bin/sh\nexit 101\n' >"$1/usr/sbin/policy-rc.d" # starts no service, as in Docker's image
  chmod +x "$1/usr/sbin/policy-rc.d"
  echo 'deb [trusted=yes] http://172.17.0.1:8000/debs ./' >"$1/etc/apt/sources.list"
}

# It stands in for golang:1.27, with this machine's Go.
make_golang() {
  bootstrap "$1" bookworm ca-certificates git
  cp -aL "$(go env GOROOT)" "$1/usr/local/go"
}

# The compiled packages of this checkout, for golang:1.27. Without them, the image's build takes five minutes more.
make_compiled() {
  local target=$1/root/.cache/go-build source
  source=$(go env GOCACHE)
  mkdir -p "$target"

  # Go's cache has a file for each package, and a small one that leads to it.
  GOFLAGS=$(<deploy/goflags) CGO_ENABLED=0 go list -deps -export -f '{{.Export}}' ./agent/cmd/framedb | grep . >"$1/packages"
  sed -E 's|.*/(.*)-d$|\1|' "$1/packages" >"$1/sums"
  (cd "$source" && grep -rlFf "$1/sums" --include '*-a' . | xargs cp --parents -t "$target")
  (cd "$source" && sed "s|^$source/||" "$1/packages" | xargs cp --parents -t "$target")
  rm "$1/packages" "$1/sums"
}

# It stands in for python:3.14-slim, with this machine's Python, and installs from the folder "wheels".
make_python() {
  bootstrap "$1" trixie
  internal/dev/copy-python.sh "$1/usr/local"
  printf '[global]\nno-index = true\ntrusted-host = 172.17.0.1\nfind-links = http://172.17.0.1:8000/wheels/\n' >"$1/etc/pip.conf"
}

make_wheels() {
  python3 -m pip download --quiet --disable-pip-version-check --only-binary :all: --dest "$1" \
    hatchling numpy opencv-python-headless pillow pillow-heif
}

# The packages that the images and the .deb ask for, of this version and of the release before it.
wanted=(ca-certificates ffmpeg redis-server redis-sentinel mariadb-server-core galera-4 passwd)

make_debs() {
  local dir=$1 apt=$1/apt file

  # apt believes that nothing is installed, so it downloads all dependencies.
  mkdir -p "$dir/partial" "$apt/lists/partial" "$apt/none"
  : >"$apt/status"
  echo "deb [signed-by=$keyring] $debian bookworm main" >"$apt/sources.list"
  cat >"$apt/config" <<CONFIG
Dir::Etc::sourcelist "$apt/sources.list";
Dir::Etc::sourceparts "$apt/none";
Dir::Etc::parts "$apt/none";
Dir::State::lists "$apt/lists";
Dir::State::status "$apt/status";
Dir::Cache "$apt";
Dir::Cache::archives "$dir";
Acquire::Check-Valid-Until "false";
Acquire::Languages "none";
APT::Sandbox::User "root";
CONFIG
  APT_CONFIG=$apt/config apt-get -qq update
  APT_CONFIG=$apt/config apt-get -qq install --download-only "${wanted[@]}"
  APT_CONFIG=$apt/config apt-get -qq install --download-only --no-install-recommends "${wanted[@]}"
  rm -r "$apt"

  # A web server would decode the escaped colon of a version.
  for file in "$dir"/*%3a*; do
    mv "$file" "${file//%3a/-}"
  done
  (cd "$dir" && dpkg-scanpackages . >Packages)
  echo "${wanted[*]}" >"$dir/wanted"
}

[ $# -gt 0 ] || set -- host server debian golang compiled python wheels debs
mkdir -p "$cache"
grep -qsxF "${wanted[*]}" "$cache/debs/wanted" || rm -rf --one-file-system "$cache/debs"
python=$(python3 -c 'import sys; print("python%d.%d" % sys.version_info[:2])')
[ -e "$cache/python/usr/local/bin/$python" ] || rm -rf --one-file-system "$cache"/{python,wheels}
for part; do
  [ ! -e "$cache/$part" ] || continue

  # An interrupted part must not count as made.
  rm -rf --one-file-system "$cache/$part.new"
  "make_$part" "$cache/$part.new"
  mv "$cache/$part.new" "$cache/$part"
done
