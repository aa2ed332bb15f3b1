#!/usr/bin/env bash
# Runs a command that runs Go tests. If it fails, repeats each failed test with its first
# messages at the end, because the servers' logs bury them.
set -uo pipefail
log=$(mktemp)
trap 'rm -f "$log"' EXIT
"$@" 2>&1 | tee -i "$log"
status=${PIPESTATUS[0]}
if ((status != 0)); then
  echo "== Failures"
  awk '
    /^ *--- FAIL|^panic:|^fatal error:|^ThreadSanitizer|^WARNING: DATA RACE/ { left = 8 }
    /^FAIL\t/ { print; left = 0 }
    left > 0 && !/ level=[A-Z]+ / { print substr($0, 1, 400); left-- }
  ' "$log"
fi
exit "$status"
