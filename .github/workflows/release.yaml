name: release
on:
  push:
    tags: ["v[0-9]*"]
permissions:
  contents: write
jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
    - uses: actions/checkout@v5
      with:
        fetch-depth: 0
        persist-credentials: false
    - uses: actions/setup-go@v6
      with:
        go-version: "1.27" # with its newest patches; go.mod names only the oldest Go that builds FrameDB
        check-latest: true
    - uses: actions/setup-python@v6
      with:
        python-version-file: .python-version
    - name: Allow user namespaces, which buildah needs
      run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
    - run: make release
    - run: >-
        gh release create "$GITHUB_REF_NAME" bin/release/* --draft --verify-tag --generate-notes
        --notes 'The image for arm64 has no MariaDB, so on Kubernetes its buckets need an external database.'
      env:
        GH_TOKEN: ${{ github.token }}
