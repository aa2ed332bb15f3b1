#!/usr/bin/env bash
# install.sh puts the files of a folder of prepare.sh into their places on this server, as root. It starts nothing.
set -euo pipefail
cd "$(dirname "$(realpath "$0")")"

die() {
  echo "install.sh: $1" >&2
  exit 1
}

[ "$(id -u)" = 0 ] || die "run it as root"
[ -e agent.key ] || die "run the copy in this server's folder, which prepare.sh has made"
for file in /usr/bin/framedb /usr/local/bin/garage /usr/bin/galera_new_cluster; do
  [ -x "$file" ] || die "$file is missing: install FrameDB, Garage and mariadb-server first"
done

address=$(sed -n 's/^advertise: //p' agent.yaml)
[ -n "$(ip -oneline address show to "$address")" ] || die "this folder is for the server with the address $address"
[ ! -e /var/lib/framedb/raft ] || die "this server has run an agent, whose settings and secrets would be replaced: edit /etc by hand"

install -m 644 agent.yaml agent.crt ca.crt /etc/framedb/
install -o framedb -g framedb -m 600 agent.key password app-password gossip.key tokens s3-access s3-secret /etc/framedb/

getent passwd garage >/dev/null || useradd --system --user-group --home-dir /var/lib/garage --shell /usr/sbin/nologin garage
install -m 644 garage.toml /etc/
install -o garage -g garage -m 600 garage.secret /etc/
install -m 644 garage.service /etc/systemd/system/

install -m 644 galera.cnf /etc/mysql/mariadb.conf.d/99-framedb.cnf
install -D -m 644 mariadb.conf /etc/systemd/system/mariadb.service.d/framedb.conf

# Debian's socket would hold the port, which Galera needs to find its position before each start.
systemctl --quiet disable --now mariadb.socket

systemctl daemon-reload
systemctl --quiet enable garage mariadb framedb
sync --file-system /etc
