#!/usr/bin/env bash
# test-go.sh TIER runs the Go tests of one tier of tiers.py, each once, and prints their events and CPU times.
# RACE=1 runs them with the race detector. The Makefile calls it in the module's root, installs what they need and sets GOFLAGS.
set -euo pipefail
here=$(realpath "$(dirname "$0")")
listed=$("$here/tiers.py" "$@")

packages=() chosen=()
while read -r line; do
  case $line in
    ./*) packages+=("$line") ;;
    -run=*) chosen=("$line") ;;
    *) echo "$line" ;;
  esac
done <<<"$listed"

# The marks of internal/test/testkit read this.
case $1 in
  store | test) export FRAMEDB_TEST_WITHOUT=system,wide ;;
  wide) export FRAMEDB_TEST_WITHOUT= ;;
  *) export FRAMEDB_TEST_WITHOUT=wide ;;
esac

# Under the race detector, too many agents starve each other for seconds, and count as frozen.
[ "$1" != wide ] || : "${TESTS_AT_ONCE:=$(nproc)}"

# Many tests wait for elections and failovers, so more run at once than there are cores.
: "${PACKAGES_AT_ONCE:=$(($(nproc) + 1))}" "${TESTS_AT_ONCE:=$(($(nproc) + 1))}"
go_test=("$here/cpu-time.sh" go test -json -vet=off -timeout 60m -exec "env -u GOEXPERIMENT '$here/cpu-time.sh'" # `make lint` vets
  -parallel "$TESTS_AT_ONCE" -p "$PACKAGES_AT_ONCE")
[ "${RACE:-0}" != 0 ] || exec "${go_test[@]}" "${chosen[@]}" "${packages[@]}"

# By default, the detector sleeps for a second before a process exits, maps its memory anew for each large buffer,
# and checks each pixel inside Go's JPEG codec, and each byte inside SQLite.
# SQLite's driver must stay checked. It uses sync.Map, and the linker may give its unchecked copy of that code to all packages.
# GOEXPERIMENT keeps unchecked code from the specialized allocators, which hide allocations from the detector.
# The tests themselves run without it, so that their builds share the ordinary cache.
unchecked=(-gcflags=image/jpeg=-race=false -gcflags=modernc.org/...=-race=false -gcflags=modernc.org/sqlite=)
with_detector() {
  CGO_ENABLED=1 GOEXPERIMENT=nosizespecializedmalloc GORACE='atexit_sleep_ms=0 clear_shadow_mmap_threshold=1073741824' \
    "${go_test[@]}" -race "${unchecked[@]}" "$@"
}

# With the detector, this test can need a minute of CPU within its wait of two minutes. So it runs alone.
alone='^TestAgentServes200Buckets$' its_package=./internal/test/system/buckets
status=0
with_detector -skip "$alone" "${chosen[@]}" "${packages[@]}" || status=$?
if [[ " ${packages[*]} " == *" $its_package "* ]]; then
  with_detector -run "$alone" "$its_package" || status=$?
fi

# That has left out the files with the constraint !race. Their tests run now, and no others.
mapfile -t files < <(find "${packages[@]}" -maxdepth 1 -name '*_test.go' -exec grep -l '^//go:build .*!race' {} +)
((${#files[@]} > 0)) || exit $status
pattern=${chosen[0]:-}
names=$(sed -nE 's/^func ((Test|Fuzz|Example)\w*)\(.*/\1/p' "${files[@]}" | grep -E "${pattern#-run=}" | paste -sd '|') || exit $status
mapfile -t packages < <(dirname "${files[@]}" | sort -u)
"${go_test[@]}" -run "^($names)\$" "${packages[@]}" || status=$?
exit $status
