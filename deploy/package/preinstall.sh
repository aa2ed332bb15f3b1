#!/bin/sh
# Notes that redis-server comes with this installation. apt sets packages up after it has unpacked
# them, so one that was never set up is new. postinstall.sh then turns its service off.
set -e
if [ "$1" = install ] && [ -d /run/systemd/system ]; then
  status=$(dpkg-query --show --showformat '${db:Status-Status}:${Config-Version}' redis-server 2>/dev/null) || true
  case $status in
    '' | not-installed: | unpacked:) touch /run/framedb-brings-redis ;;
    *) rm -f /run/framedb-brings-redis ;;
  esac

  # dpkg does not know a Redis that was built from source, whose service may have the same name.
  if systemctl --quiet is-active redis-server.service; then
    rm -f /run/framedb-brings-redis
  fi
fi
