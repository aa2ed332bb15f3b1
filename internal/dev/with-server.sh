#!/usr/bin/env bash
# with-server.sh PACKAGE COMMAND... runs a command with a Redis, Valkey, MySQL, ffmpeg, nginx, SeaweedFS, MinIO or mc from
# conda-forge in place of the system's. PACKAGE is a conda specification, such as redis-server=8.8. MySQL replaces
# the servers of internal/test/testkit/mysqltest; the process driver starts no MySQL.
set -euo pipefail
[ $# -ge 2 ] || { echo "usage: with-server.sh PACKAGE COMMAND..." >&2; exit 2; }
command -v micromamba >/dev/null || { echo "micromamba is missing: install it, to get $1 from conda-forge" >&2; exit 1; }
prefix=$(realpath -m "$(dirname "$0")/../../.cache/servers/${1//[^a-z0-9.]/-}")
[ -d "$prefix/bin" ] || micromamba create -y -q -p "$prefix" --override-channels -c conda-forge "$1"
shift
mkdir -p "$prefix/path" # only the servers, not the package's dependencies
PATH=$prefix/path:$PATH
if [ -e "$prefix/bin/mysqld" ]; then
  ln -sf "$prefix/bin/mysqld" "$prefix/path/"
  export FRAMEDB_TEST_MYSQL=$prefix/empty
  if [ ! -d "$FRAMEDB_TEST_MYSQL" ]; then # initializing takes too long for each test
    rm -rf "$prefix/new"
    echo "CREATE USER root@'%'; GRANT ALL ON *.* TO root@'%' WITH GRANT OPTION;" >"$prefix/users.sql"
    mysqld --no-defaults --user=root --initialize-insecure --datadir="$prefix/new" --init-file="$prefix/users.sql" \
      --innodb-flush-method=nosync --innodb-flush-log-at-trx-commit=0
    mv "$prefix/new" "$FRAMEDB_TEST_MYSQL"
  fi
  mysqld --version
elif [ -e "$prefix/bin/ffmpeg" ]; then
  ln -sf "$prefix/bin/ffmpeg" "$prefix/bin/ffprobe" "$prefix/path/"
  ffmpeg -version | sed -n 1p
elif [ -e "$prefix/bin/weed" ]; then
  ln -sf "$prefix/bin/weed" "$prefix/path/"
elif [ -e "$prefix/bin/minio" ]; then
  ln -sf "$prefix/bin/minio" "$prefix/path/"
elif [ -e "$prefix/bin/mc" ]; then
  ln -sf "$prefix/bin/mc" "$prefix/path/"
elif [[ ${prefix##*/} == nginx* ]]; then
  ln -sf "$prefix/sbin/nginx" "$prefix/path/"
  nginx -v
else
  for program in server sentinel cli benchmark; do
    found=$prefix/bin/redis-$program
    [ -e "$found" ] || found=$prefix/bin/valkey-$program
    [ ! -e "$found" ] || ln -sf "$found" "$prefix/path/redis-$program"
  done
  redis-server --version
fi
exec "$@"
