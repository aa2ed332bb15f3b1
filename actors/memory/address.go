package memory

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
)

// The code in this file directs clients to the master if they do not use Sentinel.

// redirectTimeout bounds how long a repair waits for the addresses to move.
const redirectTimeout = time.Second

// ServeMaster points the cluster's stable address and its socket at a member.
type ServeMaster struct{ Member wire.FrameDBID }

// DropWriters disconnects the clients that try to write to a replica. They
// connected in the moment before an address moved to the new master, and most
// Redis clients keep such a connection forever.
type DropWriters struct {
	Member wire.FrameDBID
	Redis  wire.Endpoint
	// Refused is the member's Info.RefusedWrites.
	Refused int64
}

func (a ServeMaster) String() string { return fmt.Sprintf("point the stable address at %s", a.Member) }
func (a DropWriters) String() string {
	return fmt.Sprintf("disconnect writers from replica %s", a.Member)
}

// isRoutine reports whether an action also occurs in a healthy cluster. Such an
// action is not logged and does not make the next round come sooner.
func isRoutine(a Action) bool {
	switch a.(type) {
	case ServeTag, ServeMaster, DropWriters:
		return true
	}
	return false
}

func (p *planner) serveMaster() {
	master := p.masterMember()
	if master == nil {
		return
	}
	p.do(ServeMaster{Member: master.ID})
	for i := range p.Seen.Members {
		m := &p.Seen.Members[i]
		if m.Answers() && m.Info.Role == wire.RoleReplica && m.Info.RefusedWrites != p.Past.RefusedWrites[m.ID] {
			p.do(DropWriters{Member: m.ID, Redis: m.redis(), Refused: m.Info.RefusedWrites})
		}
	}
}

func (w *worker) serveMaster(ctx context.Context, a ServeMaster) error {
	at, err := w.cfg.Driver.ServeMaster(ctx, a.Member)
	if at.Port != 0 {
		w.cfg.Record.past.stable = at
	}
	return err
}

// redirect points the stable address and the sockets at a new master. It runs before the
// former master becomes a replica, because that server's clients then reconnect at once.
// Errors are ignored: ServeTag and ServeMaster repeat these steps and report failures.
func (w *worker) redirect(ctx context.Context, in *Input, master wire.Endpoint) {
	ctx, cancel := context.WithTimeout(ctx, redirectTimeout)
	defer cancel()
	if m := in.Seen.memberAt(master); m != nil {
		_ = w.cfg.Tags.Point(ctx, in.Cluster.NodeTag, w.cfg.Cluster, m.ID)
		_ = w.serveMaster(ctx, ServeMaster{Member: m.ID})
	}
}

// anyStopped reports whether any member's Redis is stopped.
func (o *Observation) anyStopped() bool {
	return slices.ContainsFunc(o.Members, func(m Member) bool { return !m.Redis.Running })
}

// reportAddress adds the stable address to a status.
func (w *worker) reportAddress(s *wire.ClusterStatus) {
	if at := w.cfg.Record.past.stable; at.Port != 0 {
		s.StableAddress = at
	}
}

// dropWriters carries out a DropWriters action. It only logs a failure, because the
// cluster is healthy either way and the replica may have been restarted earlier in this
// round.
func (w *worker) dropWriters(ctx context.Context, a DropWriters) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	if err := killWriters(ctx, w.cfg.Record.conns.At(a.Redis)); err != nil {
		w.cfg.Logger.Info("could not "+a.String(), "cluster", w.cfg.Cluster, "err", normalizeError(err))
		return
	}
	past := &w.cfg.Record.past
	if past.RefusedWrites == nil {
		past.RefusedWrites = map[wire.FrameDBID]int64{}
	}
	past.RefusedWrites[a.Member] = a.Refused
}

// killWriters closes the connections whose last command may have been a write.
func killWriters(ctx context.Context, rdb *redis.Client) error {
	writes, err := rdb.CommandList(ctx, &redis.FilterBy{ACLCat: "write"}).Result()
	if err != nil {
		return err
	}
	writes = append(writes, "exec", "eval", "evalsha", "fcall")
	clients, err := rdb.Do(ctx, "CLIENT", "LIST", "TYPE", "normal").Text()
	if err != nil {
		return err
	}
	_, err = rdb.Pipelined(ctx, func(p redis.Pipeliner) error {
		for client := range strings.Lines(clients) {
			if slices.Contains(writes, clientField(client, "cmd")) && !strings.HasPrefix(clientField(client, "name"), "sentinel-") {
				p.ClientKillByFilter(ctx, "ID", clientField(client, "id"))
			}
		}
		return nil
	})
	return err
}

// clientField returns a value from a line of CLIENT LIST.
func clientField(line, name string) string {
	for field := range strings.FieldsSeq(line) {
		if value, ok := strings.CutPrefix(field, name+"="); ok {
			return value
		}
	}
	return ""
}
