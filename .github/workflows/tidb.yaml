name: tidb
on:
  push:
    branches: [main]
  workflow_dispatch:
permissions:
  contents: read
env:
  TIDB_VERSION: v8.5.2
jobs:
  tidb:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
    - uses: actions/checkout@v5
      with:
        fetch-depth: 0 # the upgrade tests build the latest release from the history
        persist-credentials: false
    - uses: actions/setup-go@v6
      with:
        go-version: "1.27"
    - uses: actions/setup-python@v6
      with:
        python-version-file: .python-version
    - name: Replace the runner's MySQL by MariaDB, which `make setup` would not do
      run: sudo apt-get update -q && sudo apt-get install -q -y --no-install-recommends mariadb-server-core
    - name: Install TiDB
      run: |
        curl --proto '=https' -fsS https://tiup-mirrors.pingcap.com/install.sh | sh
        ~/.tiup/bin/tiup install "tidb:$TIDB_VERSION"
    - name: Test with the embedded store
      run: sudo env "PATH=$HOME/.tiup/components/tidb/$TIDB_VERSION:$PATH" make test-tidb
    - name: Test the store with PD and TiKV
      if: ${{ !cancelled() }}
      env:
        FRAMEDB_TEST_TIDB: root@tcp(127.0.0.1:4000)/
      run: |
        ~/.tiup/bin/tiup playground "$TIDB_VERSION" --host 127.0.0.1 --tiflash 0 --without-monitor &
        timeout 600 bash -c 'until curl -fs http://127.0.0.1:10080/status; do sleep 2; done'
        go test -count 1 -timeout 45m -run '^TestTiDB(Passes|Handles|Write|Reaches)' ./internal/persistent/sqlstore
