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
        go-version-file: go.mod
    - run: make release
    - run: gh release create "$GITHUB_REF_NAME" bin/release/* --draft --verify-tag --generate-notes
      env:
        GH_TOKEN: ${{ github.token }}
