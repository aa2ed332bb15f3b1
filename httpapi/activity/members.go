package activity

import (
	"context"
	"net"
	"strconv"
	"sync"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/singleflight"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/serverid"
	"github.com/framedb/framedb/internal/memory/redisdial"
	"github.com/framedb/framedb/internal/memory/redisinfo"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

// MemberUse is what one Redis of a cluster says about itself.
type MemberUse struct {
	ID wire.FrameDBID `json:"framedb_id"`
	// Used and Limit are bytes of memory. A Limit of 0 means none.
	Used  int64 `json:"used_bytes"`
	Limit int64 `json:"limit_bytes"`
	// Lag is the bytes of the master's writes that a replica lacks. It is nil for a master, and if it is unknown.
	Lag *int64 `json:"lag_bytes,omitempty"`
	// Unreachable is why the query failed; the numbers are 0 then.
	Unreachable string `json:"unreachable,omitempty"`
}

// Members asks the members of clusters directly, so the version of a cluster's owner does not matter.
// It keeps no connections, because only an open view of one cluster needs them.
type Members struct {
	Password  string
	Authority *redisdial.Authority

	queries singleflight.Group
}

// Of asks all members at once, within Timeout. Concurrent callers share the result, and must not change it.
func (m *Members) Of(ctx context.Context, name wire.ClusterName, members []*wire.Instance) []MemberUse {
	uses, _, _ := m.queries.Do(string(name), func() (any, error) { return m.askAll(ctx, members), nil })
	return uses.([]MemberUse)
}

func (m *Members) askAll(ctx context.Context, members []*wire.Instance) []MemberUse {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()

	infos, errs := make([]string, len(members)), make([]error, len(members))
	var queries sync.WaitGroup
	for i, member := range members {
		queries.Go(func() { infos[i], errs[i] = m.ask(ctx, member) })
	}
	queries.Wait()

	uses := make([]MemberUse, len(members))
	for i, info := range infos {
		uses[i] = MemberUse{
			ID: members[i].ID, Lag: lagOf(info, infos),
			Used: redisinfo.Int(info, "used_memory"), Limit: redisinfo.Int(info, "maxmemory"),
		}
		if errs[i] != nil {
			uses[i].Unreachable = errs[i].Error()
		}
	}
	return uses
}

// ask returns a member's reply to INFO.
func (m *Members) ask(ctx context.Context, member *wire.Instance) (string, error) {
	if member.Port == 0 {
		return "", wire.Errorf(wire.CodeUnavailable, "the member does not run yet")
	}

	rdb := redismaster.NewGoRedis(redis.Options{
		Addr: net.JoinHostPort(member.Host, strconv.Itoa(member.Port)), Password: m.Password,
		Dialer:     redisdial.Dialer{TLS: member.TLS, Authority: m.Authority}.Dial,
		MaxRetries: -1, DialerRetries: 1, PipelinePoolSize: -1,
		Protocol: 2, DisableIdentity: true, ContextTimeoutEnabled: true,
	})
	defer rdb.Close()

	info, err := rdb.Info(ctx).Result()
	if err != nil {
		return "", err
	}
	if err := serverid.CheckRedis(info, member.Cluster); err != nil {
		return "", err
	}
	return info, nil
}

// lagOf compares the INFO of a replica with that of its master. Offsets are comparable only within one replication ID.
func lagOf(replica string, all []string) *int64 {
	if redisinfo.Field(replica, "role") != "slave" {
		return nil
	}

	for _, info := range all {
		hasSameHistory := redisinfo.Field(info, "master_replid") == redisinfo.Field(replica, "master_replid")
		if redisinfo.Field(info, "role") == "master" && hasSameHistory {
			behind := redisinfo.Int(info, "master_repl_offset") - redisinfo.Int(replica, "slave_repl_offset")
			return new(max(behind, 0)) // the replica may have answered later
		}
	}
	return nil
}
