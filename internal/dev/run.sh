#!/usr/bin/env bash
# Starts a dev agent in the background unless it is up already, runs the demo
# against it, and leaves the agent up.
set -euo pipefail
cd "$(dirname "$0")/../.."
. internal/dev/env.sh
. internal/dev/examples.sh

if pid=$(agent_pid); then
  echo "agent is up already (pid $pid)${FRAMEDB_LISTEN:+; to apply FRAMEDB_LISTEN, run make stop first}"
else
  claim_data
  s3_port=5003
  [[ -z ${FRAMEDB_LISTEN:-} ]] || s3_port=0 # what holds port 5000 may be an agent that holds 5003 too
  FRAMEDB_S3_LISTEN=${FRAMEDB_S3_LISTEN-127.0.0.1:$s3_port} FRAMEDB_STOP_PROCESSES_ON_EXIT=true \
    setsid bin/framedb agent --dev --data-dir "$data" >"$data/agent.log" 2>&1 </dev/null &
  echo $! >"$pidfile"
  for _ in $(seq 1200); do
    ask_agent /readyz >/dev/null && break
    kill -0 $! 2>/dev/null || {
      echo "the agent did not start:" >&2
      tail -n 20 "$data/agent.log" >&2
      echo "If a port is taken, give another one: FRAMEDB_LISTEN=127.0.0.1:5055 make run" >&2
      exit 1
    }
    sleep 0.1
  done
  echo "Starting an agent (pid $(cat "$pidfile"), log $data/agent.log) ... $SECONDS s"
fi

status=0 SECONDS=0
internal/dev/demo.sh || status=$?
echo
if ((status == 0)); then echo "The demo has passed in $SECONDS s"; else echo "The demo has FAILED after $SECONDS s"; fi
print_left_out

s3_url=$(ask_agent /v1/session | json_field s3_url) || true
cat <<EOF

The agent keeps running. Its web UI and REST API are at $(agent_url)/${s3_url:+, and S3 is at $s3_url (docs/store/s3.md)}.

    $(export_line "unix://$data/agent.sock")
    framedb status
    framedb object ls demo-disk
    make stop     # stops the agent and its servers; the next make run has the buckets again
    make clean    # also deletes their data
EOF
exit $status
