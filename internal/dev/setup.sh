#!/usr/bin/env bash
# Installs what building and running FrameDB on one machine needs and is not there yet, and says
# what it does. It installs on Debian and Ubuntu; elsewhere it names what to install. It removes nothing.
#
# `setup.sh servers` is for `make run`. It omits the tools of the tests, and succeeds without the servers that it cannot install.
set -euo pipefail

# shellcheck source=internal/dev/apt.sh
. "$(dirname "$0")/apt.sh"

only_servers=false
[ "${1:-}" != servers ] || only_servers=true

# lacking MESSAGE reports a package that cannot be had. That ends the script if the tests need all packages.
lacking() {
  $only_servers || die "$1"
  echo "$1" >&2
  return 1
}

# give_up ends the script when nothing can be installed.
give_up() {
  if ! $only_servers || ! has curl; then exit 1; fi
  echo "Continuing without these packages" >&2
  exit 0
}

# older VERSION MINIMUM succeeds if VERSION is known and below MINIMUM.
older() { [ -n "$1" ] && ! printf '%s\n' "$2" "$1" | sort -VC; }

# The versions of the programs in PATH. A build of ffmpeg from git has none.
redis_version() { redis-server --version | sed -nE 's/.* v=([0-9.]+).*/\1/p'; }
python_version() { python3 --version | sed -nE 's/^Python ([0-9.]*[0-9]).*/\1/p'; }
ffmpeg_version() { ffmpeg -version | sed -nE '1s/^ffmpeg version n?([0-9]+\.[0-9.]*[0-9]).*/\1/p'; }

# offered PACKAGE prints the version that apt-get would install.
offered() { LC_ALL=C apt-cache policy "$1" | sed -nE 's/^ *Candidate: ([0-9]+:)?([0-9.]*[0-9]).*/\2/p'; }

# mariadb_package prints the name of MariaDB's server, which has its version on Ubuntu 22.04.
mariadb_package() {
  local name
  name=$(apt-cache search --names-only '^mariadb-server-core(-[0-9.]+)?$' 2>/dev/null | sort | sed -n '1s/ .*//p') || true
  echo "${name:-mariadb-server-core}"
}

# check_redis WHERE VERSION reports Redis as lacking if that version is too old.
check_redis() {
  ! older "$2" 7.0 || lacking "$1 Redis $2, and FrameDB needs 7.0 or later. Add Redis's apt repository (https://packages.redis.io/deb) and install redis-server and redis-sentinel from it, or put redis-server of conda-forge first in PATH. Then run this again"
}

# check_python WHERE VERSION ends the script if that Python is too old. Only the tests and the client need one.
check_python() {
  ! older "$2" 3.14 || die "$1 Python $2, and the Python package and the tests need 3.14 or later. Install it with pyenv, uv or conda-forge, put its python3 first in PATH, and run this again"
}

# check_ffmpeg WHERE VERSION warns and fails if that ffmpeg is too old.
check_ffmpeg() {
  older "$2" 5.1 || return 0
  echo "$1 ffmpeg $2, and video needs 5.1 or later; all else works without it. Put ffmpeg of conda-forge, or a build from https://ffmpeg.org/download.html, first in PATH" >&2
  return 1
}

# drop_conflicts takes the packages out of "need" that would replace an installed one, and says what then does not work.
drop_conflicts() {
  local package removed kept=()
  for package in "${need[@]}"; do
    [[ $package != mariadb-* ]] || package=$(mariadb_package)
    removed=$(removed_by "$package")
    if [ -z "$removed" ]; then
      kept+=("$package")
      continue
    fi

    local why="$package is not installed, because that would remove $removed"
    case $package in
      mariadb-*) echo "$why. Frames need no database. To keep objects and recordings in your own server, use framedb storage create NAME --external HOST:PORT. Tests need mariadbd in PATH" >&2 ;;
      redis-sentinel | redis-tools) echo "$why. Only tests and benchmarks need it" >&2 ;;
      ffmpeg) echo "$why. Video needs ffmpeg in PATH; all else works without it" >&2 ;;
      redis-server) lacking "$why. Install it another way, such as from conda-forge, and run this again" || true ;;
      *) die "$why. Install it another way, such as from conda-forge, and run this again" ;;
    esac
  done
  need=("${kept[@]}")
}

installed() { [ "$(dpkg-query --show --showformat '${db:Status-Status}' "$1" 2>/dev/null)" = installed ]; }

# disable_service NAME stops a service and keeps it from starting at boot, with or without systemd.
disable_service() {
  "${as_root[@]}" systemctl disable --now "$1" && return
  "${as_root[@]}" update-rc.d "$1" disable && "${as_root[@]}" service "$1" stop
}

has go || die "Go is missing: install Go 1.27 or later and run this again"
need=()
if has redis-server; then check_redis "PATH has" "$(redis_version)" || true; else need+=(redis-server); fi
PATH=$PATH:${SBIN:-/usr/sbin} has mariadbd || need+=(mariadb-server-core) # tests set SBIN to hide it
has curl || need+=(curl)
if ! $only_servers; then
  has redis-sentinel || need+=(redis-sentinel) # the agent can use redis-server instead
  has redis-benchmark || need+=(redis-tools)
  has cc || need+=(gcc libc6-dev) # the race detector links with cgo
  if has python3; then check_python "PATH has" "$(python_version)"; fi
  python3 -c 'import ensurepip, venv' 2>/dev/null || need+=(python3 python3-venv) # tests of the Python package
fi
if has ffmpeg; then check_ffmpeg "PATH has" "$(ffmpeg_version)" || true; else need+=(ffmpeg); fi

# The check before the update needs no root, so a machine with MySQL does not ask for sudo at each run.
drop_conflicts
((${#need[@]} > 0)) || exit 0
apt_update "${need[@]}" || give_up
drop_conflicts

usable=() new_services=()
for package in "${need[@]}"; do
  case $package in
    redis-*) check_redis "This system's $package is of" "$(offered "$package")" || continue ;;
    python3) check_python "This system offers" "$(offered python3)" ;;
    ffmpeg) check_ffmpeg "This system offers" "$(offered ffmpeg)" || continue ;;
  esac
  usable+=("$package")
  if [[ $package = redis-server || $package = redis-sentinel ]] && ! installed "$package"; then
    new_services+=("$package")
  fi
done
((${#usable[@]} > 0)) || exit 0
apt_install "${usable[@]}" || give_up

# Debian starts these services now and at each boot. FrameDB needs only their programs, and starts its own servers.
for service in "${new_services[@]}"; do
  if disable_service "$service" >/dev/null 2>&1; then
    echo "The new service $service is turned off, because FrameDB starts its own servers"
  else
    echo "The new service $service could not be turned off. FrameDB does not need it: sudo systemctl disable --now $service" >&2
  fi
done
