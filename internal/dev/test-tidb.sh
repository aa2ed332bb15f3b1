#!/usr/bin/env bash
# Runs the tests of persistent instances on the tidb-server in PATH, with its embedded store.
# Each test starts its own server on loopback. Most run without privilege tables, which needs root.
set -euo pipefail
FRAMEDB_TEST_TIDB_SERVER=$(command -v tidb-server) || { echo "tidb-server is not in PATH: install it with tiup install tidb" >&2; exit 1; }
[ "$(id -u)" = 0 ] || { echo "run this as root: TiDB skips its privilege tables only then" >&2; exit 1; }
export FRAMEDB_TEST_TIDB_SERVER
tidb-server -V | sed -n 1p

failed=0
run() { go test -count 1 -timeout 30m -run "$2" "./$1" || failed=1; }
run internal/persistent/sqlstore '^TestTiDB(Passes|Handles|Write|Reaches|Listings)|TrailingSpace|ForeignRow'
run internal/persistent/buckets/watch .
run internal/persistent/expiry .
run httpapi/s3 ServesS3Clients
run internal/transfer/backup 'RoundTrips|TrailingSpace|DatabaseKill'
run internal/cameras/recording .
run internal/cameras/recorder .
run deploy/process 'TestStorage.*TiDB'
run internal/test/system/storage RealTiDB
exit $failed
