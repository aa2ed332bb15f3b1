#!/usr/bin/env bash
# machine.sh compose|systemd [FLAG...] starts an engine inside the lab, and runs the tests as the user ada,
# who may use sudo.
set -euo pipefail
engine=$1
shift

# await LOG COMMAND... repeats a command until it succeeds, or shows the log.
await() {
  for _ in {1..600}; do
    "${@:2}" >/dev/null 2>&1 && return
    sleep 0.5
  done
  tail -n 50 "$1" >&2
  exit 1
}

# add_user ROOT [FLAG...] creates ada in a file system.
add_user() {
  useradd --prefix "$1" --create-home "${@:2}" ada
  echo 'ada ALL=(ALL) NOPASSWD: ALL' >"$1/etc/sudoers.d/ada"
}

# stand_in IMAGE ENVIRONMENT ARGUMENT... makes a base image, unless it exists. tar gets the arguments.
stand_in() {
  docker image inspect "$1" >/dev/null 2>&1 && return
  tar -c "${@:3}" | docker import --change "ENV $2" - "$1" >/dev/null
}

# stop_docker drops what the next run does not need.
stop_docker() {
  docker system prune --force --filter until=72h >/dev/null
  docker image prune --force >/dev/null
  docker builder prune --force --keep-storage 5g >/dev/null 2>&1
  kill "$dockerd"
  wait "$dockerd"
}

test_compose() {
  dockerd >/scratch/docker.log 2>&1 &
  dockerd=$!
  await /scratch/docker.log docker info
  trap stop_docker EXIT

  # Builds get their packages and modules from the lab's own bridge.
  mkdir /scratch/www
  ln -s /cache/debs /cache/wheels /modules /scratch/www
  python3 -m http.server --bind 172.17.0.1 --directory /scratch/www 8000 >/dev/null 2>&1 &

  local path=/usr/local/bin:/usr/sbin:/usr/bin
  stand_in debian:12-slim "PATH=$path" -C /cache/debian .
  stand_in python:3.14-slim "PATH=$path" -C /cache/python .
  stand_in golang:1.27 "PATH=/usr/local/go/bin:$path GOPATH=/go GOPROXY=http://172.17.0.1:8000/modules" \
    -C /cache/golang . -C /cache/compiled ./root/.cache

  add_user / --groups docker
  runuser --user ada -- /files/test -files /files "$@"
}

# on_server COMMAND... runs a command on the booted server.
on_server() {
  local init
  init=$(pgrep --exact --parent "$nspawn" systemd) || return
  nsenter --target "$init" --all "$@"
}

has_booted() { [[ $(on_server systemctl is-system-running) =~ ^(running|degraded)$ ]]; }

test_systemd() {
  local server=/scratch/server
  mkdir "$server" /scratch/{upper,work}
  mount -t overlay overlay -o lowerdir=/cache/server,upperdir=/scratch/upper,workdir=/scratch/work "$server"
  echo server-1 >"$server/etc/hostname"
  echo '127.0.0.1 localhost server-1' >"$server/etc/hosts"
  systemd-id128 new >"$server/etc/machine-id"
  add_user "$server"

  systemd-nspawn --quiet --boot --directory "$server" --machine server-1 --register=no --keep-unit --private-network \
    --console=read-only --resolv-conf=off --link-journal=no --bind-ro=/cache/debs:/debs --bind-ro=/files >/scratch/console.log 2>&1 &
  nspawn=$!
  await /scratch/console.log has_booted

  on_server apt-get -qq update
  on_server runuser --user ada -- /files/test -files /files "$@"
}

hostname lab
echo '127.0.0.1 localhost lab' >/etc/hosts
ip link set lo up
"test_$engine" "$@"
