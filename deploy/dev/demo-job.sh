#!/usr/bin/env bash
# The first half of the demo of `make run`: it links the manual's folder into a bucket, and a job counts the words
# of some pages. It prints each command, checks the results against the files, and removes its bucket.
# FRAMEDB_ADDR names the agent.
set -euo pipefail
cd "$(dirname "$0")/../.."
bucket=demo-$$

show() {
  echo "\$ framedb $*"
  bin/framedb "$@"
}

trap 'bin/framedb bucket remove "$bucket" >/dev/null' EXIT

show bucket link "$bucket/manual/" docs
show job run "$bucket/manual/" words --include buckets.md --include clusters.md --include tutorial.md --content-type application/json -- wc -w

echo "\$ framedb job results $bucket words"
got=$(bin/framedb job results "$bucket" words)
echo "$got"

want=$(for page in cameras/tutorial.md store/buckets.md store/clusters.md; do
  echo "{\"key\":\"manual/$page\",\"value\":$(wc -w <"docs/$page")}"
done)
if [[ $got != "$want" ]]; then
  printf 'The results differ from the words of the files:\n%s\n' "$want" >&2
  exit 1
fi
