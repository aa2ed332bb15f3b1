#!/usr/bin/env bash
# The demo of `make run`. It prints each command, and checks each result. internal/cameras/demo/DESIGN.md describes its parts.
# It kills a Redis, so it works only with the agent that run.sh has started in this checkout.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=/dev/null
. internal/dev/env.sh
# shellcheck source=/dev/null
. internal/dev/examples.sh

fail() {
  echo "$1" >&2
  exit 1
}

agent_pid >/dev/null || fail "no agent of this checkout is up: run make run"
export FRAMEDB_ADDR=unix://${data:?}/agent.sock PATH=$PWD/bin:$PATH
url=$(agent_url)
cluster_dir=$(realpath -m "$data/process/demo")
file=$data/clip.bin
job_bucket=demo-job-$$

# show LINE prints a line of shell and runs it.
show() {
  echo "\$ $1"
  eval "$1"
}

# quietly LINE does the same, but prints the output only after a failure.
quietly() {
  local output
  echo "\$ $1"
  output=$(eval "$1" 2>&1) || fail "$output"
}

# await WHAT COMMAND... repeats a command until it succeeds.
await() {
  local deadline=$((SECONDS + 300))
  until "${@:2}"; do
    ((SECONDS < deadline)) || fail "timed out waiting for $1"
    sleep 0.3
  done
}

master() { framedb resolve demo -o json 2>/dev/null | json_field framedb_id; }

has_other_master() {
  local id
  id=$(master) && [[ $id != "$1" ]]
}

is_ready() { [[ $(framedb cluster info demo -o json | json_field phase) == ready ]]; }

compare() {
  show "framedb object get $1/clip.bin | cmp - \$file"
  echo "All bytes are the same."
}

store_on_disk() {
  printf '\n== Write and read a file by ID, in a bucket on disk\n'
  show "file=$(printf %q "$file"); head -c 32M /dev/urandom > \$file"
  framedb resolve demo-disk >/dev/null 2>&1 || quietly "framedb bucket create demo-disk"
  show "framedb object put demo-disk/clip.bin \$file"
  compare demo-disk
}

# put_replicated fails if the replicas are too slow to confirm the put. Any other error ends the demo.
put_replicated() {
  local output line="curl -sS --fail-with-body -T \$file '$url/v1/framedbs/demo/objects/clip.bin?ack=replicated:2&wait=10s'"
  echo "\$ $line"
  output=$(eval "$line" 2>&1) && return

  [[ $output == *"replicas confirmed it within"* ]] || fail "$output"
  echo "$output"
  return 1
}

store_in_memory() {
  printf '\n== The same in memory, in a Redis master and its two replicas\n'
  local request='{"clusterName": "demo", "nodeTag": "node-1", "replicas": 3, "enableMetrics": true, "quorum": 2}'
  framedb cluster info demo >/dev/null 2>&1 ||
    quietly "curl -sS --fail-with-body $url/cluster/createCluster -H 'Content-Type: application/json' \\
    -d '$request'"

  await "the cluster demo" is_ready
  await "both replicas" put_replicated
  compare demo
}

kill_master() {
  local id dir pid config
  id=$(master)
  dir=$cluster_dir/${id##*-}
  pid=$(json_field pid <"$dir/redis.pid")
  config=$(tr '\0' '\n' <"/proc/$pid/cmdline" | sed -n 2p)
  [[ $config -ef $dir/redis.conf ]] || fail "process $pid is not the Redis of $id"

  printf '\n== Kill the master, %s, and read again\n' "$id"
  show "kill -9 $pid"
  await "a new master" has_other_master "$id"
  await "the killed member's return" is_ready
  echo "The master is now $(master), and the killed member is back as a replica."
  compare demo
}

count_references() {
  printf '\n== Store a frame for two readers. The second decrement deletes it\n'
  map_sources demo-frames
  quietly "framedb frame put demo-frames docs/images/job.png --frame 1 --count 2"

  local want listed
  for want in 1 0; do
    quietly "framedb frame decr demo-frames 'ref__demo-frames?0?0__1'"
    listed=$(framedb frame ls demo-frames | sed 1d | wc -l)
    echo "Frames left: $listed"
    ((listed == want)) || fail "got $listed frames, want $want"
  done
}

run_job() {
  printf '\n== Run a job: a command for each file of a folder\n'
  trap 'framedb bucket remove "$job_bucket" >/dev/null' EXIT
  quietly "framedb bucket link $job_bucket/manual/ docs/store"
  quietly "framedb job run $job_bucket/manual/ words --include buckets.md --include clusters.md --content-type application/json -- wc -w"

  local got want page
  got=$(show "framedb job results $job_bucket words")
  echo "$got"

  want=$(for page in buckets.md clusters.md; do
    echo "{\"key\":\"manual/$page\",\"value\":$(wc -w <"docs/store/$page")}"
  done)
  [[ ${got#*$'\n'} == "$want" ]] || fail "The results differ from the words of the files: $want"
}

store_on_disk
if has_redis; then
  store_in_memory
  kill_master
  count_references
  map_example_sources
fi
run_job
