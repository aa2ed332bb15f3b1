#!/bin/sh
# The agent has a user of its own. It is started by the administrator, who looks at
# /etc/framedb/agent.yaml first; on an upgrade it is restarted, and Redis goes on.
set -e
if ! getent passwd framedb >/dev/null; then
  useradd --system --user-group --home-dir /var/lib/framedb --no-create-home --shell /usr/sbin/nologin framedb
  # ffmpeg_hwaccel needs the devices of these groups. An upgrade leaves the user as it is.
  for group in render video; do
    if getent group "$group" >/dev/null; then usermod --append --groups "$group" framedb; fi
  done
fi
# The agent refuses to start as root in a directory of this user.
[ -e /var/lib/framedb ] || install -d -o framedb -g framedb /var/lib/framedb
[ -d /run/systemd/system ] || exit 0

# Debian's service has no password, and takes the first port of the agent's own servers.
if [ -e /run/framedb-brings-redis ]; then
  rm /run/framedb-brings-redis
  # A unit in another place is the administrator's own.
  case $(systemctl show --value --property FragmentPath redis-server.service) in
    /lib/* | /usr/lib/*)
      if systemctl --quiet disable --now redis-server.service; then
        echo "The new service redis-server is turned off, because FrameDB starts its own servers."
      fi
      ;;
  esac
fi
# Earlier packages have brought this one. It stays, because you may have come to use it.
if systemctl --quiet is-active redis-sentinel.service; then
  echo "FrameDB does not need the service redis-sentinel, which by default listens on all addresses without a password." >&2
  echo "Unless you use it, run: systemctl disable --now redis-sentinel" >&2
fi

# An agent that cannot start must not leave the package half installed.
systemctl daemon-reload
systemctl try-restart framedb.service || echo "The agent has not started again: see journalctl -u framedb" >&2
