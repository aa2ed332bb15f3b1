#!/usr/bin/env bash
# Ends the agent that this checkout's run.sh left up, with its Redis and database processes.
# With --delete, it also deletes their data.
set -euo pipefail
cd "$(dirname "$0")/../.."
. internal/dev/env.sh

if pid=$(agent_pid); then
  kill -TERM "$pid"
  for _ in $(seq 150); do
    agent_pid >/dev/null || break
    sleep 0.1
  done
  agent_pid >/dev/null && { echo "agent $pid did not stop within 15 s; see $data/agent.log" >&2; exit 1; }
  echo "agent $pid stopped"
else
  echo "no agent of this checkout is up"
fi

if owns_data; then
  end_servers "$data"
  if [[ ${1:-} == --delete ]]; then
    rm -rf "$data"
  else
    echo "its data stays in $data for the next make run; make clean deletes it"
  fi
elif [[ -e $data ]]; then
  echo "$data stays, because nothing shows that this checkout's make run made it"
fi
