#!/bin/sh
# Makes systemd forget the removed unit. The data and the user stay, even after a purge.
set -e
# After an aborted installation, the note of preinstall.sh must not apply to a later Redis.
rm -f /run/framedb-brings-redis

if [ "$1" = remove ] && [ -d /run/systemd/system ]; then
  systemctl daemon-reload
fi
