#!/usr/bin/env bash
# Starts a dev agent in the background unless it is up already, runs the demo
# against it, and leaves the agent up.
set -euo pipefail
cd "$(dirname "$0")/../.."
. deploy/dev/env.sh

if pid=$(agent_pid); then
  echo "agent is up already (pid $pid)${FRAMEDB_LISTEN:+; to apply FRAMEDB_LISTEN, run make stop first}"
else
  claim_data
  s3_port=5003
  [[ -z ${FRAMEDB_LISTEN:-} ]] || s3_port=0 # what holds port 5000 may be an agent that holds 5003 too
  FRAMEDB_S3_LISTEN=${FRAMEDB_S3_LISTEN-127.0.0.1:$s3_port} FRAMEDB_STOP_PROCESSES_ON_EXIT=true \
    setsid bin/framedb agent --dev --data-dir "$data" >"$data/agent.log" 2>&1 </dev/null &
  echo $! >"$pidfile"
  for _ in $(seq 150); do
    curl -fs --unix-socket "$data/agent.sock" http://agent/readyz >/dev/null 2>&1 && break
    agent_pid >/dev/null || {
      echo "the agent did not start:" >&2
      tail -n 20 "$data/agent.log" >&2
      echo "If a port is taken, give another one: FRAMEDB_LISTEN=127.0.0.1:5055 make run" >&2
      exit 1
    }
    sleep 0.1
  done
  echo "Starting an agent (pid $(cat "$pidfile"), log $data/agent.log) ... $SECONDS s"
fi

addr="unix://$data/agent.sock"
status=0 SECONDS=0
echo "The demo's first half, a job on a linked folder:"
FRAMEDB_ADDR=$addr deploy/dev/demo-job.sh || status=$?
printf "\nThe demo's second half, the frames of a camera:\n"
bin/framedb demo --addr "$addr" "$@" || status=$?
if ((status == 0)); then echo "The demo has passed in $SECONDS s"; else echo "The demo has FAILED after $SECONDS s"; fi
cat <<EOF

The agent stays up, and shows itself in a browser at http://${FRAMEDB_LISTEN:-127.0.0.1:5000}/. Look around, and end it, its Redis and its data by make stop:

    export FRAMEDB_ADDR=$addr${FRAMEDB_RUN_DIR:+ FRAMEDB_RUN_DIR=$FRAMEDB_RUN_DIR}
    bin/framedb status
    bin/framedb consume demo-cam --last 1 --count 1 > now.jpg
    make stop

README.md shows the store, and your own function on a folder, on a CSV and on a camera.
EOF
s3_url=$(curl -fs --unix-socket "$data/agent.sock" http://agent/v1/session | sed -n 's/.*"s3_url": *"\([^"]*\)".*/\1/p') || true
[[ -z $s3_url ]] || cat <<EOF

S3 clients can read and write the buckets too (docs/store/s3.md). These lines point the AWS CLI at the agent:

    export AWS_ENDPOINT_URL=$s3_url AWS_DEFAULT_REGION=us-east-1 AWS_ACCESS_KEY_ID=any AWS_SECRET_ACCESS_KEY=any
    aws s3 ls
EOF
exit $status
