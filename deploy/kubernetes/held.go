package kubernetes

import (
	"context"
	"fmt"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/newest"
	"github.com/framedb/framedb/internal/memory/redisinfo"
)

// heldUser is the login with which a member with backup starts. No server has that user, so the
// member keeps its data even if a Sentinel gives it a master. It gets replicaUser with its role.
const heldUser = "framedb-held"

// holdConf returns the end of redis.conf.
func (d *Design) holdConf() string {
	if !d.Spec.Backup {
		return ""
	}
	return "masteruser " + heldUser + "\n"
}

// readBackup records a member's stamp, and whether its login holds it. It follows readInfo.
func (m *memberState) readBackup(ctx context.Context, rdb *redis.Client, info string) error {
	if m.master.Port != 0 {
		login, err := rdb.ConfigGet(ctx, "masteruser").Result()
		if err != nil {
			return err
		}
		if login["masteruser"] == heldUser {
			m.redis, m.master = serverHeld, wire.Endpoint{}
		}
	}
	if !m.appendOnly || m.loading {
		return nil
	}

	var err error
	if m.stamp, err = newest.Read(ctx, rdb); err != nil {
		return err
	}

	// Redis takes an empty snapshot for an empty log, and loads the later commands alone. The size of
	// the base is also zero after a start without files, and for a base that is a log.
	hasLoaded := m.data || m.stamp != (deploy.Stamp{})
	if m.redis != serverHeld || !hasLoaded || redisinfo.Field(info, "aof_base_size") != "0" {
		return nil
	}
	format, err := rdb.ConfigGet(ctx, "aof-use-rdb-preamble").Result()
	m.emptyBase = format["aof-use-rdb-preamble"] == "yes"
	return err
}

// releaseRedis gives a Redis its role, and only then its login.
func releaseRedis(ctx context.Context, rdb *redis.Client, o order) error {
	commands := [][]any{{"REPLICAOF", o.master.Host, o.master.Port}}
	if o.promotes {
		commands = [][]any{{"REPLICAOF", "NO", "ONE"}, admitReplicas}
	}

	_, err := rdb.Pipelined(ctx, func(p redis.Pipeliner) error {
		for _, command := range commands {
			p.Do(ctx, command...)
		}
		p.ConfigSet(ctx, "masteruser", replicaUser)
		return nil
	})
	return err
}

// announcement gives a Sentinel a master with a newer epoch. No command sets an epoch, so it is the
// hello message that another Sentinel of the cluster would send after a failover.
type announcement struct {
	epoch    uint64
	from     string // the host of that other Sentinel
	senderID string
}

func (a *announcement) send(ctx context.Context, sentinel *redis.Client, master wire.Endpoint) error {
	hello := fmt.Sprintf("%s,%d,%s,%d,%s,%s,%d,%[4]d", a.from, sentinelPort, a.senderID, a.epoch, wire.MasterName, master.Host, master.Port)
	if err := sentinel.Publish(ctx, "__sentinel__:hello", hello).Err(); err != nil {
		return err
	}

	named, err := sentinel.Do(ctx, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", wire.MasterName).StringSlice()
	if err == nil && (len(named) == 0 || named[0] != master.Host) {
		err = fmt.Errorf("the Sentinel still names %q", named)
	}
	return err
}
