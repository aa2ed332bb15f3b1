#!/usr/bin/env bash
# test-go.sh runs all Go tests, and prints their events. `make test-go` installs what they need and sets GOFLAGS.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit

# Many tests wait for elections and failovers, so more run at once than there are cores.
# The longest packages start first.
: "${PACKAGES_AT_ONCE:=$(($(nproc) + 1))}" "${TESTS_AT_ONCE:=$(($(nproc) + 1))}"
longest=(./agent ./internal/soak/groups ./httpapi ./internal/soak ./internal/backup ./deploy/process ./raftstore ./internal/video)

# `make lint` vets.
run() { go test -json -vet=off -timeout 60m "$@"; }
status=0

# Tests that only compute are in files with the constraint !race: the race detector would only slow them down.
mapfile -t files < <(grep -rl --include='*_test.go' --exclude-dir='.?*' '^//go:build .*!race' .)
mapfile -t packages < <(dirname "${files[@]}" | sort -u)
names=$(sed -nE 's/^func ((Test|Fuzz|Example)\w*)\(.*/\1/p' "${files[@]}" | sort | paste -sd '|')
CGO_ENABLED=0 run -run "^($names)$" "${packages[@]}" || status=1

# By default, the detector sleeps for a second before a process exits, maps its memory anew for each large buffer,
# and checks each pixel inside Go's JPEG codec.
export CGO_ENABLED=1 GORACE='atexit_sleep_ms=0 clear_shadow_mmap_threshold=1073741824'
run -race -gcflags=image/jpeg=-race=false -parallel "$TESTS_AT_ONCE" -p "$PACKAGES_AT_ONCE" "${longest[@]}" ./... && exit $status
