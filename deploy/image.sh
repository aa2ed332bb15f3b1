#!/usr/bin/env bash
# image.sh VERSION IMAGE DIR builds DIR/framedb, a static binary, and DIR/framedb.tar, a container image that holds the
# binary, and this machine's CA certificates, MariaDB and Galera. It needs no container engine. GOARCH selects the architecture.
# An image for another architecture lacks those two.
set -euo pipefail
die() { echo "image: $1" >&2; exit 2; }
[ $# = 3 ] || die "usage: image.sh VERSION IMAGE DIR"
[[ $2 =~ ^[a-z0-9.:-]+/[a-z0-9._/-]+:[A-Za-z0-9_][A-Za-z0-9_.-]*$ ]] || die "IMAGE=$2: give HOST/NAME:TAG, such as localhost/framedb:dev"
certs=${SSL_CERT_FILE:-/etc/ssl/certs/ca-certificates.crt}
[ -r "$certs" ] || die "cannot read $certs: install ca-certificates, or set SSL_CERT_FILE to a PEM bundle"
mkdir -p "$3"
out=$(cd "$3" && pwd)
install -m 644 "$certs" "$out/ca-certificates.crt"
cd "$(dirname "$0")/.."

GOFLAGS=$(<deploy/goflags)
export GOFLAGS GOWORK=off CGO_ENABLED=0
GOOS=linux deploy/build.sh "$1" "$out/framedb"
chmod 755 "$out/framedb"
{ cat LICENSE && deploy/licenses.sh; } >"$out/licenses.txt"

# Each bucket's database is a mariadbd in the agent's pod. It needs its libraries, its messages and its system tables.
mariadb=()
server=$(PATH=$PATH:/usr/sbin:/usr/libexec command -v mariadbd || true)
if [ -n "$server" ] && [ "$(go env GOOS GOARCH)" = "$(go env GOHOSTOS GOHOSTARCH)" ]; then
  mariadb=(-bin "src=$server,dst=/usr/sbin/mariadbd")
  for file in /usr/share/{mysql,mariadb}/{english/errmsg.sys,{mysql,mariadb}_{system,performance}_tables.sql} \
    /usr/share/doc/mariadb-server-core/copyright; do
    if [ -f "$file" ]; then mariadb+=(-file "src=$file,dst=$file"); fi
  done

  # Three copies need Galera, and a shell, through which MariaDB starts the agent's state transfer.
  galera=/usr/lib/galera/libgalera_smm.so
  if [ -f $galera ]; then
    mariadb+=(-bin "src=$galera,dst=$galera" -bin "src=$(realpath /bin/sh),dst=/bin/sh")
    for file in /usr/share/doc/{galera-4,dash}/copyright; do
      if [ -f "$file" ]; then mariadb+=(-file "src=$file,dst=$file"); fi
    done
  else
    echo "image: this machine has no Galera, so the image cannot keep three copies. Install galera-4, or build deploy/Dockerfile" >&2
  fi
else
  echo "image: this machine has no MariaDB for $(go env GOARCH), so the image has none, and its buckets need --external." \
    "Install mariadb-server-core, or build deploy/Dockerfile" >&2
fi

env -u GOOS -u GOARCH go -C internal/test/system/e2e/lab/src/img run ./mkimage -ref "$2" -o "$out/framedb.tar" -arch "$(go env GOARCH)" \
  -user 65532:65532 -entrypoint '["/usr/bin/framedb"]' ${mariadb[@]+"${mariadb[@]}"} \
  -file "src=$out/licenses.txt,dst=/usr/share/doc/framedb/licenses.txt" \
  -file "src=$out/framedb,dst=/usr/bin/framedb" -file "src=$out/ca-certificates.crt,dst=/etc/ssl/certs/ca-certificates.crt"
