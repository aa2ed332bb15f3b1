package kubernetes

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/redisacl"
	"github.com/framedb/framedb/deploy/redisconf"
)

// Paths in a pod.
const (
	confDir   = "/etc/framedb"
	dataDir   = "/data"
	socketDir = "/run/framedb"
)

// Keys of the Secret.
const (
	passwordKey     = "redis-password"
	peerKey         = "peer-password"
	redisAuthKey    = "redis-auth.conf"
	sentinelAuthKey = "sentinel-auth.conf"
	monitorAuthKey  = "sentinel-monitor.conf"
)

// Keys of the ConfigMap.
const (
	redisConfKey     = "redis.conf"
	sentinelConfKey  = "sentinel.conf"
	startSentinelKey = "start-sentinel.sh"
	readyKey         = "ready.sh"
	preStopKey       = "pre-stop.sh"
)

// A cluster's internal users. They share its peer password, so another cluster's server
// that reuses an address rejects them.
const (
	replicaUser  = "framedb-replica"  // used by a replica to log in to its master
	sentinelUser = "framedb-sentinel" // used by a Sentinel to log in to Redis and other Sentinels
	probeUser    = "framedb-probe"    // used by kubelet's probes and the exporter
	agentUser    = "framedb-agent"    // used by this driver
)

// placeholderMaster is the placeholder master that every Redis follows at startup: an unused port in
// its own pod. The member is held in this state until the driver assigns its role. Its
// replication user is disabled, so a master that restarts empty cannot wipe its replicas.
var placeholderMaster = wire.Endpoint{Host: "127.0.0.1", Port: 1}

// With at least guardedFrom members, a master refuses writes if no replica has
// acknowledged for guardMaxLag seconds. An isolated master must not accept writes that its
// successor will lack. With two members, losing the replica would stop all writes.
const (
	guardedFrom = 3
	guardMaxLag = 10
)

// redisConf returns the configuration that all members share; the rest is on the command
// line. The file is mounted read-only, so a role that Sentinel assigns does not survive a
// restart.
func redisConf(spec *wire.ClusterSpec, b bundle) string {
	f := new(redisconf.File)
	f.Set("bind", "*", "-::*")
	f.Listen(redisPort, b.startFile())
	f.Set("daemonize", "no")
	f.Set("dir", dataDir)
	f.Set("logfile", `""`)
	f.Set("unixsocketperm", 777)
	f.Set("include", confDir+"/"+redisAuthKey)
	f.Frames(spec, redisconf.Buffers{Backlog: redisconf.DefaultBacklog, Replica: redisconf.DefaultReplicaBuffer})
	f.Set("replica-announce-port", redisPort)
	f.Set("replicaof", placeholderMaster.Host, placeholderMaster.Port)
	// Priority 0 keeps Sentinel from promoting a member without data when no other replica is
	// left. The readiness probe and actors/memory raise the priority once the member has
	// data.
	f.Set("replica-priority", 0)
	if spec.Replicas >= guardedFrom {
		f.Set("min-replicas-to-write", 1)
		f.Set("min-replicas-max-lag", guardMaxLag)
	}
	return f.String()
}

func sentinelConf(b bundle) string {
	f := new(redisconf.File)
	f.Set("bind", "*", "-::*")
	f.Listen(sentinelPort, b.startFile())
	f.Set("daemonize", "no")
	f.Set("dir", dataDir)
	f.Set("logfile", `""`)
	f.Set("sentinel resolve-hostnames", "yes")
	f.Set("sentinel announce-hostnames", "yes")
	f.Set("sentinel announce-port", sentinelPort)
	f.Set("sentinel deny-scripts-reconfig", "yes")
	return f.String()
}

// Passwords holds the passwords of a cluster's servers.
type Passwords struct {
	// Deployment is the password that applications use. Peer is the password of the cluster's
	// internal users.
	Deployment, Peer string
	// Former lists further passwords that applications may still use.
	Former []string
	// App are the passwords of wire.AppUser.
	App []string
}

// acceptedLogins returns the logins that servers accept from clients.
func (p *Passwords) acceptedLogins() redisacl.Logins {
	return redisacl.Passwords{Admin: append([]string{p.Deployment}, p.Former...), App: p.App}.Logins()
}

// user is one of a cluster's internal ACL users.
type user struct {
	name  string
	rules []any
}

// line returns the arguments of a "user" directive or of ACL SETUSER. The password is
// hashed, so the line is safe to show.
func (u user) line(password string) []any {
	return append([]any{u.name, "on", "#" + redisacl.Hash(password)}, u.rules...)
}

// admitReplicas is the command that lets replicas log in. It is sent once a Redis has
// data. Until then Redis would refuse a sync anyway, but replicas that could log in would
// retry without a pause.
var admitReplicas = []any{"ACL", "SETUSER", replicaUser, "on"}

// redisUsers returns the internal users of a Redis. Here and in sentinelUsers, the
// driver's user comes last.
func redisUsers() []user {
	return []user{
		{replicaUser, []any{"-@all", "+psync", "+replconf", "+ping"}},
		{sentinelUser, sentinelRules},
		{probeUser, []any{"-@all", "+ping", "+info", "+client|setname", "+slowlog|get", "+slowlog|len", "+latency|latest", "+latency|histogram"}},
		{agentUser, []any{"~*", "&*", "+@all"}},
	}
}

func sentinelUsers() []user {
	return []user{
		{sentinelUser, []any{"&*", "-@all", "+ping", "+publish", "+info", "+client|setname", "+sentinel|is-master-down-by-addr"}},
		{agentUser, []any{"~*", "&*", "+@all"}},
	}
}

func usersOf(port int) []user {
	if port == sentinelPort {
		return sentinelUsers()
	}
	return redisUsers()
}

// sentinelRules allow the commands that Sentinel sends to Redis.
var sentinelRules = []any{"&*", "-@all", "+multi", "+slaveof", "+ping", "+exec", "+subscribe", "+config|rewrite", "+role", "+publish",
	"+info", "+client|setname", "+client|kill", "+script|kill"}

func redisAuth(p Passwords) string {
	f := new(redisconf.File)
	p.acceptedLogins().Configure(f, redisacl.Redis)
	f.Set("masteruser", replicaUser)
	f.Set("masterauth", redisconf.Quoted(p.Peer))
	for _, u := range redisUsers() {
		line := u.line(p.Peer)
		if u.name == replicaUser {
			line[1] = "off" // disabled until the member has data; see admitReplicas
		}
		f.Set("user", line...)
	}
	return f.String()
}

func sentinelAuth(p Passwords) string {
	f := new(redisconf.File)
	p.acceptedLogins().Configure(f, redisacl.Sentinel)
	f.Set("sentinel sentinel-user", sentinelUser)
	f.Set("sentinel sentinel-pass", p.Peer)
	for _, u := range sentinelUsers() {
		f.Set("user", u.line(p.Peer)...)
	}
	return f.String()
}

// monitorAuth returns the directives with which a Sentinel logs in to Redis. They are
// added to its file only if it knows a master.
func monitorAuth(p Passwords) string {
	f := new(redisconf.File)
	f.Set("sentinel auth-user", wire.MasterName, sentinelUser)
	f.Set("sentinel auth-pass", wire.MasterName, p.Peer)
	return f.String()
}

// sentinelID returns the ID of a member's Sentinel, without the ordinal. A recreated pod
// has the same ID, so the other Sentinels never count a dead one.
func sentinelID(namespace string, c wire.ClusterName) string {
	sum := sha256.Sum256([]byte(namespace + "/" + string(c)))
	return hex.EncodeToString(sum[:19])
}

// startSentinel returns the Sentinel's start script. It keeps the Sentinel's state across
// container restarts, and with backup across pod restarts, and rewrites all other
// settings. A Sentinel that knows no master is held.
func startSentinel(id, domain string) string {
	return fmt.Sprintf(`#!/bin/sh
# Starts the Sentinel of this pod.
set -eu
file=%[1]s/sentinel.conf
# The same file, at the path that names the cluster. Pods of earlier versions lack it.
[ -z "${NAMED_DIR:-}" ] || file=$NAMED_DIR/sentinel.conf
knows='^sentinel (monitor|config-epoch|leader-epoch|current-epoch|known-replica|known-sentinel|down-after-milliseconds|failover-timeout|parallel-syncs) '
learnt=$(grep -E "$knows" "$file" 2>/dev/null || true)
umask 077
{
  cat %[2]s/%[3]s %[2]s/%[4]s
  printf 'sentinel myid %[5]s%%02d\n' "${POD_NAME##*-}"
  printf 'sentinel announce-ip %%s.%[6]s\n' "$POD_NAME"
  case "$learnt" in *"sentinel monitor "*) printf '%%s\n' "$learnt"; cat %[2]s/%[7]s ;; esac
} >"$file.new"
mv "$file.new" "$file"
exec redis-sentinel "$file"
`, dataDir, confDir, sentinelConfKey, sentinelAuthKey, id, domain, monitorAuthKey)
}

// neverSynced is the offset that Redis gives for a replica that has no data.
const neverSynced = 1

// ready returns the readiness script. A member is ready if it is the master or has
// completed a sync. It stays ready when its master dies, because clients then need its
// Sentinel, which is behind the same Service. The script also lets a ready member accept
// replicas and serve reads while its master is down. Agents do the same, but the member
// must not depend on a running agent. Without backup, the script deletes a snapshot beside a
// ready member, because the container's next start would load it.
func ready() string {
	return `#!/bin/sh
# Exits 0 when this member has the data, and lets readers and replicas in then.
` + chooseTransport + `export REDISCLI_AUTH="$(cat ` + confDir + "/" + peerKey + `)"
info=$(redis-cli $via --user ` + probeUser + ` --no-auth-warning info replication | tr -d '\r')
has() { printf '%s\n' "$info" | grep -q "^$1\$"; }
has role:master || { has master_sync_in_progress:0 && ! has slave_repl_offset:` + strconv.Itoa(neverSynced) + `; } || exit 1
agent() { redis-cli $via --user ` + agentUser + ` --no-auth-warning "$@"; }
snapshot=` + dataDir + `/dump.rdb
if [ -e "$snapshot" ]; then
  info=$(agent info persistence | tr -d '\r')
  if has aof_enabled:0 && has loading:0; then rm -f "$snapshot"; fi
fi
agent ` + strings.TrimSpace(fmt.Sprintln(admitReplicas...)) + ` >/dev/null
# Once: agents change the priority later.
[ "$(agent config get replica-serve-stale-data | tail -n 1)" != no ] ||
  agent config set replica-serve-stale-data yes replica-priority 100 >/dev/null
`
}

// preStop returns the script that delays the end of a pod while its member is the master and
// has a replica. The owner hands over meanwhile, so no write is lost. The script runs in both
// containers.
func preStop() string {
	return `#!/bin/sh
# Waits until this member has handed over, if there is a replica to take its place.
` + chooseTransport + `export REDISCLI_AUTH="$(cat ` + confDir + "/" + peerKey + `)"
has() { printf '%s\n' "$info" | grep -q "^$1\$"; }
end=$(($(date +%s) + ` + strconv.Itoa(handoverWait) + `))
while [ "$(date +%s)" -lt "$end" ]; do
  info=$(timeout 2 redis-cli $via --user ` + probeUser + ` --no-auth-warning info replication | tr -d '\r')
  has role:master && ! has connected_slaves:0 || exit 0
  sleep 1
done
`
}
