#!/usr/bin/env bash
# test-newcomer.sh WHEEL installs a wheel as an ordinary user of a minimal Debian, which has this machine's Python and nothing of
# FrameDB. It runs the manual's jobs, ends all processes as a power cut does, and runs the jobs again. A second
# user of that machine must not reach the first one's files. It needs root, for debootstrap and chroot.
set -euo pipefail
[ $# = 1 ] || { echo "usage: test-newcomer.sh WHEEL" >&2; exit 2; }
[ "$(id -u)" = 0 ] || exec sudo --preserve-env=SSL_CERT_FILE,PIP_INDEX_URL env "PATH=$PATH" "$0" "$@"
wheel=$(realpath "$1")
cd "$(dirname "$0")/../.."
PATH=$PATH:/usr/sbin

debian=${XDG_CACHE_HOME:-$HOME/.cache}/framedb-debian-bookworm
if [ ! -d "$debian" ]; then
  internal/dev/require.sh debootstrap debootstrap
  rm -rf "$debian.new"
  internal/dev/step.sh debootstrap "Installing a minimal Debian" \
    debootstrap --variant=minbase --include=ca-certificates bookworm "$debian.new"
  mv "$debian.new" "$debian"
fi

root=$(mktemp -d)
trap 'rm -rf --one-file-system "$root"' EXIT
cp -a "$debian/." "$root"
chmod 755 "$root"
internal/dev/copy-python.sh "$root/usr/local"

# pip needs this machine's way to its index.
cp -L /etc/resolv.conf /etc/hosts "$root/etc"
cp -L "${SSL_CERT_FILE:-/etc/ssl/certs/ca-certificates.crt}" "$root/etc/ssl/certs/ca-certificates.crt"

cp "$wheel" "$root/opt"
cp -r --parents docs/jobs/quickstart.md client/python/tests/{agents.py,manual.py,models_page.py,stand_in} "$root/opt"
chmod -R a+rX "$root/opt"
for user in first second; do chroot "$root" useradd --create-home $user; done
chmod 755 "$root"/home/*

# boot runs its standard input as root. All processes are killed when that ends, and all mounts vanish.
boot() {
  unshare --mount --pid --fork --kill-child --mount-proc="$root/proc" \
    chroot "$root" env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin LANG=C.UTF-8 PIP_CERT=/etc/ssl/certs/ca-certificates.crt \
    ${PIP_INDEX_URL:+"PIP_INDEX_URL=$PIP_INDEX_URL"} bash -euo pipefail
}

boot <<'SCRIPT'
if command -v go redis-server mariadbd ffmpeg framedb sudo; then exit 1; fi
cd /home/first
runuser -u first -- python3 -m venv venv
runuser -u first -- venv/bin/pip install --quiet --disable-pip-version-check --no-compile "$(echo /opt/*.whl)[images,video]"
runuser -u first -- venv/bin/python /opt/client/python/tests/models_page.py /home/first
SCRIPT

echo "After a restart of the machine:"
boot <<'SCRIPT'
cd /home/first
runuser -u first -- venv/bin/python /opt/client/python/tests/models_page.py /home/first
chmod 700 work

refused() {
  if runuser -u second -- "$@" >/tmp/output 2>&1; then echo "the second user may run: $*" && cat /tmp/output && exit 1; fi
  grep -qiE 'permission denied|may not|401|token' /tmp/output || { cat /tmp/output && exit 1; }
}

framedb=/home/first/venv/bin/framedb
page=$(runuser -u first -- $framedb open --no-browser | grep -o 'http://[^/]*')
socket=$(runuser -u first -- $framedb agent start)

refused ls .local/share/framedb
refused $framedb --addr "unix://$socket" bucket list
refused $framedb --addr "$page" bucket list
refused $framedb job results /home/first/work/photos objects
runuser -u second -- $framedb --addr personal bucket list >/tmp/output
if grep photos /tmp/output; then exit 1; fi
echo "a second user has an agent of their own, and reaches nothing of the first"
SCRIPT
