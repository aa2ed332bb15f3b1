name: gate
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        include:
        - {name: gate, command: .ci/run, minutes: 60}
        - {name: wide, command: make test-wide, minutes: 150} # it has all slow tests, with the race detector
    name: ${{ matrix.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ matrix.minutes }}
    env:
      E2E_SKIP: "1" # the Kubernetes lab needs cgroup v1, and hosted runners have v2
    steps:
    - uses: actions/checkout@v5
      with:
        fetch-depth: 0 # the upgrade tests build the releases from the history
        persist-credentials: false
    - uses: actions/setup-go@v6
      with:
        go-version: "1.27" # with its newest patches; go.mod names only the oldest Go that builds FrameDB
        check-latest: true
    - uses: actions/setup-python@v6
      with:
        python-version: "3.15" # for `check.py test next`; the next step puts its Python before this one
    - uses: actions/setup-python@v6
      with:
        python-version-file: .python-version
    - uses: actions/setup-node@v6
      with:
        node-version: "26"
    - name: Allow user namespaces, which Chromium, bubblewrap and the tests of a full disk need
      run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
    - name: Replace the runner's MySQL by MariaDB, which `make setup` would not do
      run: sudo apt-get update -q && sudo apt-get install -q -y --no-install-recommends mariadb-server-core
    - uses: mamba-org/setup-micromamba@v2 # for the newest ffmpeg
      if: matrix.name == 'wide'
    - run: ${{ matrix.command }}
