# Where `make run` keeps its agent; sourced by the scripts here.
# A short path: unix socket paths are limited to 107 bytes.
checkout=$(pwd -P)
data="${FRAMEDB_RUN_DIR:-/tmp/framedb-$(id -u)}"

agent_pid() { # the pid of the agent that this checkout's run.sh started, if it is alive
  local pid
  pid=$(cat "$data/run.pid" 2>/dev/null) || return 1
  tr '\0' ' ' 2>/dev/null <"/proc/$pid/cmdline" | grep -qF -- "agent --dev --data-dir $data " || return 1
  [[ /proc/$pid/cwd -ef . ]] || owns_data || return 1
  echo "$pid"
}

owns_data() { # whether this checkout's run.sh made the data directory
  [[ -O $data && $(cat "$data/run.checkout" 2>/dev/null) == "$checkout" ]]
}

claim_data() { # makes the data directory, and refuses one that has anything else, because make clean deletes it
  owns_data && return
  mkdir -p -m 700 "$data"
  if [[ ! -O $data || -z $(find -H "$data" -maxdepth 0 -empty) ]]; then
    echo "$data is in use, and this checkout's make run did not make it: set FRAMEDB_RUN_DIR to a new directory" >&2
    return 1
  fi
  echo "$checkout" >"$data/run.checkout"
}

# Each checkout has a directory of its own, unless its agent still runs in the one that all used to share.
if [[ -z ${FRAMEDB_RUN_DIR:-} ]] && ! agent_pid >/dev/null; then
  data+="-$(cksum <<<"$checkout" | cut -d ' ' -f 1)"
fi
pidfile="$data/run.pid"

end_servers() { # end_servers DIR: the Redis, forwarder and database processes of agents below DIR that were killed
  local proc
  for proc in /proc/[0-9]*; do
    if [[ $(readlink "$proc/cwd" 2>/dev/null) == "$1"/* && $(readlink "$proc/exe" 2>/dev/null) =~ /(redis-|mariadbd|tidb-server|framedb) ]]; then
      kill -KILL "${proc#/proc/}" 2>/dev/null || true
    fi
  done
}

# A proxy of the environment cannot reach this machine's loopback.
curl() { command curl --noproxy '*' "$@"; }

json_field() { # json_field NAME: the first string or number of this name in the standard input
  grep -oE "\"$1\": *\"?[^\",}]*" | sed -nE '1s/^[^:]*: *"?//p'
}

ask_agent() { curl -fs --unix-socket "$data/agent.sock" "http://agent$1"; } # ask_agent PATH

agent_url() { echo "http://$(ask_agent '/v1/status?brief=true' | json_field address)"; }
