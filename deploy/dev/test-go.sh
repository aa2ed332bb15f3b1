#!/usr/bin/env bash
# test-go.sh [-race] [PACKAGE...] runs the Go tests of these packages, or of all, and prints their events.
# The Makefile installs what they need and sets GOFLAGS.
set -euo pipefail
cd "$(dirname "$0")/../.."

# Many tests wait for elections and failovers, so more run at once than there are cores.
: "${PACKAGES_AT_ONCE:=$(($(nproc) + 1))}" "${TESTS_AT_ONCE:=$(($(nproc) + 1))}"
flags=(-json -vet=off -timeout 60m -parallel "$TESTS_AT_ONCE" -p "$PACKAGES_AT_ONCE") # `make lint` vets

if [ "${1:-}" = -race ]; then
  shift
  # By default, the detector sleeps for a second before a process exits, maps its memory anew for each large buffer,
  # and checks each pixel inside Go's JPEG codec.
  export CGO_ENABLED=1 GORACE='atexit_sleep_ms=0 clear_shadow_mmap_threshold=1073741824'
  flags+=(-race -gcflags=image/jpeg=-race=false)
fi

# The longest packages start first. Those with many agents start apart, because together they starve each other on two cores.
if (($# == 0)); then
  set -- ./agent ./httpapi ./internal/backup ./internal/soak ./deploy/process ./internal/soak/groups ./raftstore ./internal/video ./internal/soak/fleet ./...
fi
exec go test "${flags[@]}" "$@"
