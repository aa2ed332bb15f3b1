#!/usr/bin/env bash
# test-go.sh runs all Go tests, and prints their events. `make test-go` installs what they need and sets GOFLAGS.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit

# Many tests wait for elections and failovers, so more run at once than there are cores. Far more only starve each
# other. Package agent runs beside the others, of which the longest start first.
: "${PACKAGES_AT_ONCE:=$(($(nproc) + 1))}" "${TESTS_AT_ONCE:=$(($(nproc) + 1))}" "${AGENT_TESTS_AT_ONCE:=$TESTS_AT_ONCE}"
longest=(./internal/soak/groups ./internal/soak ./httpapi ./internal/backup ./deploy/process ./raftstore ./internal/video)

# `make lint` vets.
run() { go test -json -vet=off -timeout 60m "$@"; }

# Tests that only compute are in files with the constraint !race: the detector would make them ten times slower.
plain() {
  local files
  mapfile -t files < <(grep -rlx --include='*_test.go' --exclude-dir='.?*' '//go:build !race' .)
  mapfile -t packages < <(dirname "${files[@]}" | sort -u)
  CGO_ENABLED=0 run -run "^($(sed -nE 's/^func ((Test|Fuzz|Example)\w*)\(.*/\1/p' "${files[@]}" | paste -sd '|'))$" "${packages[@]}"
}

# By default, the detector sleeps for a second before a process exits, maps its memory anew for each large buffer,
# and checks each pixel inside Go's JPEG codec.
export CGO_ENABLED=1 GORACE='atexit_sleep_ms=0 clear_shadow_mmap_threshold=1073741824'
race=(-race -gcflags=image/jpeg=-race=false)

status=0
plain || status=1
go list "${race[@]}" -export -deps ./agent >/dev/null || exit # compiles once what both runs need
mapfile -t others < <(go list -race ./... | grep -v '/framedb/agent$')
run "${race[@]}" -parallel "$AGENT_TESTS_AT_ONCE" ./agent &
run "${race[@]}" -parallel "$TESTS_AT_ONCE" -p "$PACKAGES_AT_ONCE" "${longest[@]}" "${others[@]}" || status=1
wait $! && exit $status
