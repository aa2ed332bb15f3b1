#!/usr/bin/env bash
# The first half of the demo of `make run`: a job counts the words of the manual's pages in a bucket.
# It prints each command, checks the results against the files, and removes its bucket.
# FRAMEDB_ADDR names the agent.
set -euo pipefail
cd "$(dirname "$0")/../.."
bucket=demo-$$
pages=$(mktemp -d)

show() {
  echo "\$ framedb $*"
  bin/framedb "$@"
}

clean_up() {
  rm -rf "$pages"
  bin/framedb bucket remove "$bucket" >/dev/null
}

trap clean_up EXIT
cp docs/{jobs,storage,tutorial}.md "$pages"

show bucket create "$bucket"
show object put "$bucket/pages/" "$pages"
show job run "$bucket/pages/" words --content-type application/json -- wc -w

echo "\$ framedb job results $bucket words"
got=$(bin/framedb job results "$bucket" words)
echo "$got"

want=$(for page in "$pages"/*; do echo "{\"key\":\"pages/${page##*/}\",\"value\":$(wc -w <"$page")}"; done)
if [[ $got != "$want" ]]; then
  printf 'The results differ from the words of the files:\n%s\n' "$want" >&2
  exit 1
fi
