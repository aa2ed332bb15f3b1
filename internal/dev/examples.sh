# shellcheck shell=bash
# What `make run` and `make cluster` prepare for the manual's examples. FRAMEDB_ADDR names the agent.

# has_redis succeeds if PATH has a Redis that is not known to be too old. A broken one must fail where it is used.
has_redis() {
  command -v redis-server >/dev/null && [[ $(redis-server --version) != *" v="[1-6].* ]]
}

# map_sources SOURCE... maps those without a mapping to the cluster demo.
map_sources() {
  local source
  for source in "$@"; do
    bin/framedb source show "$source" >/dev/null 2>&1 || bin/framedb source map "$source" --cluster demo >/dev/null
  done
}

map_example_sources() { map_sources camera-001 source-123; }

# export_line ADDR prints all that another shell needs for the examples, in any directory.
export_line() {
  # shellcheck disable=SC2016 # that shell expands them
  printf 'export FRAMEDB_ADDR=%q PATH=%q:"$PATH" PYTHONPATH=%q"${PYTHONPATH:+:$PYTHONPATH}"' \
    "$1" "$PWD/bin" "$PWD/client/python/src"
  [[ -z ${FRAMEDB_RUN_DIR:-} ]] || printf ' FRAMEDB_RUN_DIR=%q' "$FRAMEDB_RUN_DIR"
}

# print_left_out names what does not work on this machine, and how to get it.
print_left_out() {
  local lines=()
  has_redis || lines+=("Redis 7 or later, for clusters in memory, failover and frames: apt-get install redis-server")
  PATH=$PATH:/usr/sbin command -v mariadbd >/dev/null ||
    lines+=("MariaDB, for instances and for buckets on several nodes: apt-get install mariadb-server-core")
  command -v ffmpeg >/dev/null || lines+=("ffmpeg, for cameras and video: apt-get install ffmpeg")
  ((${#lines[@]} > 0)) || return 0

  printf '\nLeft out, because this machine lacks them:\n'
  printf '  - %s\n' "${lines[@]}"
  echo "docs/install.md#requirements has a way without root. Afterwards, stop FrameDB and start it again."
}
