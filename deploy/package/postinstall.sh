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
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
  systemctl try-restart framedb.service
fi
