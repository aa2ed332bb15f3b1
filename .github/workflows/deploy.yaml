name: deploy
on:
  push:
    branches: [main]
  workflow_dispatch:
permissions:
  contents: read
jobs:
  deploy:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        engine: [compose, systemd]
    env:
      DEPLOY_HERE: "1" # the runner's own Docker and systemd, and the real base images
    steps:
    - uses: actions/checkout@v5
      with:
        fetch-depth: 0 # the latest release is built from the history
        persist-credentials: false
    - uses: actions/setup-go@v6
      with:
        go-version: "1.27"
    - uses: actions/setup-python@v6
      with:
        python-version-file: .python-version
    - name: Replace the runner's MySQL by MariaDB, which the package would not do
      run: sudo apt-get update -q && sudo apt-get install -q -y --no-install-recommends mariadb-server-core
    - run: make test-deploy ENGINES=${{ matrix.engine }}
