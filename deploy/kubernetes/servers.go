package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/newest"
	"github.com/framedb/framedb/deploy/redisacl"
	"github.com/framedb/framedb/internal/lib/serverid"
	"github.com/framedb/framedb/internal/memory/redisdial"
	"github.com/framedb/framedb/internal/memory/redisinfo"
)

// queryTimeout limits one query to one server. A healthy server needs far less.
const queryTimeout = time.Second

// servers is the driver's interface to Redis and Sentinel. A pod's IP address may belong
// to another cluster by now, so calls by address log in with the cluster's own peer
// password.
type servers interface {
	// withDialer returns an interface that connects with dialer.
	withDialer(dialer redisdial.Dialer) servers
	// redis records the state of a running Redis in m.
	redis(ctx context.Context, ip, peer string, m *memberState) error
	// sentinel records the state of a running Sentinel in m.
	sentinel(ctx context.Context, ip, peer string, m *memberState) error
	// assignRole assigns a role to a held server.
	assignRole(ctx context.Context, ip, peer string, o order, spec *wire.ClusterSpec) error
	// setLogins replaces the application passwords of a Redis or Sentinel. Existing connections
	// stay open.
	setLogins(ctx context.Context, ip, peer string, port int, logins redisacl.Logins) error
	// createUsers creates the cluster's internal users on a server that has none. It connects by
	// host name with the deployment's password.
	createUsers(ctx context.Context, host string, port int, password, peer string) error
	// allowWritesAlone lets a master accept writes without a replica.
	allowWritesAlone(ctx context.Context, ip, peer string) error
	// peerPassword reads the cluster's peer password from a Redis. It connects by host name
	// with the deployment's password.
	peerPassword(ctx context.Context, name wire.ClusterName, host, password string) (string, error)
}

// realServers implements servers over the network.
type realServers struct{ dialer redisdial.Dialer }

var _ servers = realServers{}

// withClient calls f with a client for host:port. An empty user is the default user.
func (r realServers) withClient(ctx context.Context, host string, port int, user, password string, f func(context.Context, *redis.Client) error) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	// Dial first, because go-redis writes refused connections to the standard log.
	conn, err := r.dialer.Dial(ctx, "tcp", net.JoinHostPort(host, strconv.Itoa(port)))
	if err != nil {
		return err
	}
	defer conn.Close()
	rdb := redis.NewClient(&redis.Options{
		Dialer:   func(context.Context, string, string) (net.Conn, error) { return conn, nil },
		Username: user, Password: password,
		Protocol:                 2,
		DisableIdentity:          true,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled, EndpointType: maintnotifications.EndpointTypeNone},
		ReadBufferSize:           4 << 10, // requests and replies are small
		WriteBufferSize:          4 << 10,
		PoolSize:                 1,
		PipelinePoolSize:         -1, // there is one connection
		MaxRetries:               -1, // the caller retries
		DialerRetries:            1,
		ContextTimeoutEnabled:    true,
	})
	defer rdb.Close()
	return f(ctx, rdb)
}

func (r realServers) redis(ctx context.Context, ip, peer string, m *memberState) error {
	return r.withClient(ctx, ip, redisPort, agentUser, peer, func(ctx context.Context, rdb *redis.Client) error {
		info, err := rdb.Info(ctx, "persistence", "replication", "keyspace").Result()
		if err != nil {
			return err
		}
		if m.redisLogins, err = redisacl.Read(ctx, rdb); err != nil {
			return err
		}
		m.readInfo(info)
		if err = m.readBackup(ctx, rdb, info); err != nil {
			m.redis, m.empty = serverSilent, false
		}
		return err
	})
}

// readInfo records the replication state from a Redis INFO reply in m. For a master,
// m.master stays zero, because INFO does not include the server's own name.
func (s *memberState) readInfo(info string) {
	fields := maps.Collect(redisinfo.All(info))
	s.redis, s.data = serverActive, redisinfo.HasKeys(info)
	s.appendOnly, s.loading = fields["aof_enabled"] == "1", fields["loading"] == "1"
	if fields["role"] == "master" {
		return
	}
	s.master.Host = fields["master_host"]
	s.master.Port, _ = strconv.Atoi(fields["master_port"])
	if s.master == placeholderMaster {
		s.redis, s.master = serverHeld, wire.Endpoint{}
		return
	}
	s.empty = deploy.NeverSynced(info) || (s.appendOnly && newest.HasOnlyBackup(info))
}

func (r realServers) sentinel(ctx context.Context, ip, peer string, m *memberState) error {
	return r.withClient(ctx, ip, sentinelPort, agentUser, peer, func(ctx context.Context, rdb *redis.Client) (err error) {
		if m.sentinelLogins, err = redisacl.Read(ctx, rdb); err != nil {
			return err
		}
		// Query the address separately: during a failover, SENTINEL MASTER shows the old address
		// with the new epoch.
		at, err := rdb.Do(ctx, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", wire.MasterName).StringSlice()
		if errors.Is(err, redis.Nil) {
			m.sentinel = serverHeld
			return nil
		}
		if err != nil {
			return err
		}
		fields, err := rdb.Do(ctx, "SENTINEL", "MASTER", wire.MasterName).StringSlice()
		if err != nil || len(at) != 2 {
			return errors.Join(err, fmt.Errorf("the Sentinel names the master %q", at))
		}
		values := map[string]string{}
		for i := 0; i+1 < len(fields); i += 2 {
			values[fields[i]] = fields[i+1]
		}
		if neverConnected(values) {
			m.sentinel = serverHeld
			return nil
		}
		m.sentinel, m.claim = serverActive, deploy.Claim{Master: wire.Endpoint{Host: at[0]}}
		m.claim.Master.Port, _ = strconv.Atoi(at[1])
		m.claim.Epoch, _ = strconv.ParseUint(values["config-epoch"], 10, 64)
		return nil
	})
}

func (r realServers) assignRole(ctx context.Context, ip, peer string, o order, spec *wire.ClusterSpec) error {
	if o.sentinel {
		return r.withClient(ctx, ip, sentinelPort, agentUser, peer, func(ctx context.Context, rdb *redis.Client) error {
			if o.announces != nil {
				return o.announces.send(ctx, rdb, o.master)
			}
			return watchMaster(ctx, rdb, peer, o.master, spec)
		})
	}
	return r.withClient(ctx, ip, redisPort, agentUser, peer, func(ctx context.Context, rdb *redis.Client) error {
		if o.restarts {
			return rdb.Shutdown(ctx).Err()
		}
		return releaseRedis(ctx, rdb, o)
	})
}

// firstContactTimeout is how long a Sentinel has to reach its master for the first time.
const firstContactTimeout = 5 * time.Second

// neverConnected reports whether a Sentinel has never reached its master, a replica or
// another Sentinel. It may have received MONITOR without the credentials. Configuring it
// again loses nothing.
func neverConnected(master map[string]string) bool {
	silent, err := strconv.ParseInt(master["last-ok-ping-reply"], 10, 64) // in ms since MONITOR or the start
	return err == nil && silent > firstContactTimeout.Milliseconds() && master["runid"] == "" &&
		master["num-slaves"] == "0" && master["num-other-sentinels"] == "0" && master["config-epoch"] == "0"
}

// watchMaster makes a Sentinel monitor a master. The commands are pipelined: a Sentinel
// that resolves a name may answer MONITOR after the timeout, and would then never get the
// credentials.
func watchMaster(ctx context.Context, rdb *redis.Client, peer string, master wire.Endpoint, spec *wire.ClusterSpec) error {
	p := rdb.Pipeline()
	p.Do(ctx, "SENTINEL", "REMOVE", wire.MasterName) // usually fails, because no master is monitored yet
	reported := []*redis.Cmd{
		p.Do(ctx, "SENTINEL", "MONITOR", wire.MasterName, master.Host, master.Port, spec.Quorum),
		p.Do(ctx, "SENTINEL", "SET", wire.MasterName, "auth-user", sentinelUser, "auth-pass", peer,
			"down-after-milliseconds", spec.DownAfter, "failover-timeout", spec.FailoverTimeout, "parallel-syncs", spec.ParallelSyncs),
		// Sentinel discovers replicas from the master's INFO, by default only every 10 s.
		p.Do(ctx, "SENTINEL", "DEBUG", "INFO-PERIOD", 1000),
	}
	_, _ = p.Exec(ctx) // the commands' errors are checked individually below
	for _, cmd := range reported {
		if err := cmd.Err(); err != nil {
			return err
		}
	}
	return nil
}

func (r realServers) setLogins(ctx context.Context, ip, peer string, port int, logins redisacl.Logins) error {
	return r.withClient(ctx, ip, port, agentUser, peer, func(ctx context.Context, rdb *redis.Client) error {
		if port == sentinelPort {
			return logins.Apply(ctx, rdb, redisacl.Sentinel)
		}
		return logins.Apply(ctx, rdb, redisacl.Redis)
	})
}

func (r realServers) allowWritesAlone(ctx context.Context, ip, peer string) error {
	return r.withClient(ctx, ip, redisPort, agentUser, peer, func(ctx context.Context, rdb *redis.Client) error {
		return rdb.ConfigSet(ctx, "min-replicas-to-write", "0").Err()
	})
}

func (r realServers) peerPassword(ctx context.Context, name wire.ClusterName, host, password string) (peer string, err error) {
	err = r.withClient(ctx, host, redisPort, "", password, func(ctx context.Context, rdb *redis.Client) error {
		info, err := rdb.Info(ctx, "server").Result()
		if err != nil {
			return err
		}
		if err := serverid.CheckRedis(info, name); err != nil {
			return err
		}

		got, err := rdb.ConfigGet(ctx, "master*").Result()
		if err == nil && (got["masteruser"] == replicaUser || got["masteruser"] == heldUser) {
			peer = got["masterauth"]
		}
		return err
	})
	return peer, err
}

// queryServers queries all running servers of a cluster concurrently.
func (d *Driver) queryServers(ctx context.Context, name wire.ClusterName, peer string, pods []pod) []memberState {
	members := make([]memberState, len(pods))
	var wg sync.WaitGroup
	for i, p := range pods {
		m := &members[i]
		m.ordinal, m.givenUp = p.ordinal, d.cacheOf(name).hasGivenUp(p)
		if p.redis.running {
			m.redis = serverSilent
			wg.Go(func() {
				m.redisForeign = d.loginRejected(name, redisContainer, m, d.serversOf(name).redis(ctx, p.ip, peer, m))
			})
		}
	}
	wg.Wait()
	for i, p := range pods {
		m := &members[i]
		if p.sentinel.running {
			m.sentinel = serverSilent
			wg.Go(func() {
				m.sentinelForeign = d.loginRejected(name, sentinelContainer, m, d.serversOf(name).sentinel(ctx, p.ip, peer, m))
			})
		}
		if m.redis == serverActive && m.master.Port == 0 {
			m.master = d.cfg.redis(name, p.ordinal)
		}
	}
	wg.Wait()
	return members
}

// loginRejected logs a failed query and reports whether the server rejected the login.
func (d *Driver) loginRejected(name wire.ClusterName, container string, m *memberState, err error) (refused bool) {
	if err != nil {
		d.log.Debug("a server does not answer", "member", name.Member(m.ordinal), "server", container, "error", err)
	}
	return err != nil && redis.HasErrorPrefix(err, "WRONGPASS")
}
