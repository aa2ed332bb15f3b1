#!/usr/bin/env bash
# peers.sh ID ID ID tells this server's Garage which three nodes there are, now and for each later start.
# An ID is what `garage node id -q` prints on a server.
set -euo pipefail
[ $# = 3 ] || { echo "usage: peers.sh ID ID ID" >&2; exit 2; }
for id; do
  [[ $id =~ ^[0-9a-f]{64}@[0-9.]+:[0-9]+$ ]] || { echo "peers.sh: $id is not an ID: give what 'garage node id -q' prints" >&2; exit 1; }
done

own=$(garage node id -q)
[[ " $* " == *" $own "* ]] || { echo "peers.sh: the ID of this server is missing: $own" >&2; exit 1; }
for id; do
  [ "$id" = "$own" ] || garage node connect "$id"
done

sed -i "s/^bootstrap_peers = .*/bootstrap_peers = [\"$1\", \"$2\", \"$3\"]/" /etc/garage.toml

# Garage does not sync the key that it makes at its first start, and cannot start with an empty one.
sync --file-system /etc /var/lib/garage
