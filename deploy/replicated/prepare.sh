#!/usr/bin/env bash
# prepare.sh DIR ADDRESS ADDRESS ADDRESS makes the secrets of a new deployment, and a folder for each of its servers:
# DIR/server-1 and so on. DIR itself gets what stays with you. docs/operations/high-availability.md has all steps.
set -euo pipefail
[ $# = 4 ] || { echo "usage: prepare.sh DIR ADDRESS ADDRESS ADDRESS" >&2; exit 2; }
here=$(dirname "$(realpath "$0")")
dir=$1 addresses=("${@:2}")

die() {
  echo "prepare.sh: $1" >&2
  exit 1
}

octet='(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])'
for address in "${addresses[@]}"; do
  [[ $address =~ ^($octet\.){3}$octet$ ]] || die "$address is not an IPv4 address, such as 192.0.2.1"
done
[ -z "$(printf '%s\n' "${addresses[@]}" | sort | uniq -d)" ] || die "give three different addresses"
[ ! -e "$dir" ] || die "$dir exists, and may have the secrets of a deployment: name another folder"
command -v framedb >/dev/null || die "framedb is not in PATH: install it on this machine too"

# hex BYTES prints so many random bytes.
hex() { od -An -v -tx1 -N "$1" /dev/urandom | tr -d ' \n'; }

umask 077
mkdir -p "$dir/shared"
cd "$dir"
framedb certs --dir . "${addresses[@]}" >/dev/null
hex 32 >ops.token

hex 32 >shared/password
echo "framedb-app $(hex 32)" >shared/app-password
head -c 32 /dev/urandom | base64 >shared/gossip.key
echo "ops admin $(cat ops.token)" >shared/tokens
echo "GK$(hex 12)" >shared/s3-access
hex 32 >shared/s3-secret
hex 32 >shared/garage.secret
hex 24 >shared/database-password

for n in 1 2 3; do
  name=server-$n address=${addresses[n - 1]}
  mkdir "$name"
  cp shared/* ca.crt "$here"/{install.sh,peers.sh,garage.service,mariadb.conf} "$name"
  mv "$address.crt" "$name/agent.crt"
  mv "$address.key" "$name/agent.key"

  for file in agent.yaml garage.toml galera.cnf; do
    sed -e "s/THIS_NAME/$name/; s/THIS_ADDRESS/$address/" \
      -e "s/ADDRESS_1/${addresses[0]}/; s/ADDRESS_2/${addresses[1]}/; s/ADDRESS_3/${addresses[2]}/" "$here/$file" >"$name/$file"
  done
  echo "$dir/$name is for $address"
done
rm -r shared
