#!/usr/bin/env bash
# test-go.sh changed | test | system runs the Go tests of one tier, each once, and prints their events.
# RACE=1 runs them with the race detector. The Makefile calls it in the module's root, installs what they need and sets GOFLAGS.
set -euo pipefail
listed=$("$(dirname "$0")/tiers.py" "$@")
mapfile -t packages <<<"$listed"

# Many tests wait for elections and failovers, so more run at once than there are cores.
: "${PACKAGES_AT_ONCE:=$(($(nproc) + 1))}" "${TESTS_AT_ONCE:=$(($(nproc) + 1))}"
flags=(-json -vet=off -timeout 60m -parallel "$TESTS_AT_ONCE" -p "$PACKAGES_AT_ONCE") # `make lint` vets
[ "${RACE:-0}" != 0 ] || exec go test "${flags[@]}" "${packages[@]}"

# By default, the detector sleeps for a second before a process exits, maps its memory anew for each large buffer,
# and checks each pixel inside Go's JPEG codec.
status=0
CGO_ENABLED=1 GORACE='atexit_sleep_ms=0 clear_shadow_mmap_threshold=1073741824' \
  go test "${flags[@]}" -race -gcflags=image/jpeg=-race=false "${packages[@]}" || status=$?

# That has left out the files with the constraint !race. Their tests run now, and no others.
mapfile -t files < <(find "${packages[@]}" -maxdepth 1 -name '*_test.go' -exec grep -l '^//go:build .*!race' {} +)
if ((${#files[@]} > 0)); then
  names=$(sed -nE 's/^func ((Test|Fuzz|Example)\w*)\(.*/\1/p' "${files[@]}" | paste -sd '|')
  mapfile -t packages < <(dirname "${files[@]}" | sort -u)
  go test "${flags[@]}" -run "^($names)\$" "${packages[@]}" || status=$?
fi
exit $status
