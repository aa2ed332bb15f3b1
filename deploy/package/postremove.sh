#!/bin/sh
# Makes systemd forget the removed unit. The data and the user stay, even after a purge.
set -e
if [ "$1" = remove ] && [ -d /run/systemd/system ]; then
  systemctl daemon-reload
fi
