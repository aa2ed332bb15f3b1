package memory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/newest"
	"github.com/framedb/framedb/deploy/redisconf"
	"github.com/framedb/framedb/internal/memory/sentinel"
)

// observe queries the driver and then all running servers in parallel. Querying the
// servers takes at most two seconds.
func (w *worker) observe(ctx context.Context, spec *wire.ClusterSpec) Observation {
	o := Observation{At: w.now()}
	d, err := w.cfg.Driver.Observe(ctx, w.cfg.Cluster)
	if err != nil {
		o.Err = err
		return o
	}
	o.Exists, o.FilesLost = d.Exists, d.FilesLost
	for _, m := range d.Members {
		o.Members = append(o.Members, Member{Member: m, Says: sentinel.Report{Err: errNotRunning}, InfoErr: errNotRunning})
	}
	parameters := append(slices.Sorted(maps.Keys(spec.Settings)), priorityName, serveStaleName, minReplicasName, maxLagName, pingPeriodName,
		redisconf.ClientMemory, redisconf.OutputBuffer, backlogName, tlsPortName, tlsFileName, copyDelayName)
	var wg task.Group
	wg.Go(func() { w.querySentinels(ctx, &o) })
	for i := range o.Members {
		if m := &o.Members[i]; m.Redis.Running {
			wg.Go(func() {
				m.Info, m.InfoErr = w.queryRedis(ctx, m.redis(), parameters)
				if m.InfoErr == nil && spec.Backup {
					m.stamp, m.stampErr = newest.Read(ctx, w.cfg.Record.conns.At(m.redis()))
				}
			})
		}
		if m := &o.Members[i]; m.Sentinel.Running && w.cfg.Sentinels.Dialer().TLS != wire.TLSOff {
			wg.Go(func() { m.marker, m.markerErr = w.queryMarker(ctx, m.sentinel()) })
		}
	}
	wg.Wait()
	o.skipped = skippedSettings(spec.Settings, o.Members)
	w.cfg.Record.conns.Keep(append(endpoints(o.Members), o.sentinels()...))
	return o
}

var errNotRunning = wire.Errorf(wire.CodeUnavailable, "it does not run")

// querySentinels fills in the reports of the running Sentinels.
func (w *worker) querySentinels(ctx context.Context, o *Observation) {
	reports := w.cfg.Sentinels.Ask(ctx, o.sentinels())
	next := 0
	for i := range o.Members {
		if o.Members[i].Sentinel.Running {
			o.Members[i].Says = reports[next]
			next++
		}
	}
}

// INFO omits these parameters, at least on a master.
const (
	priorityName   = "replica-priority"
	backlogName    = "repl-backlog-size"
	serveStaleName = "replica-serve-stale-data"
)

func (w *worker) queryRedis(ctx context.Context, e wire.Endpoint, parameters []string) (Info, error) {
	return w.cfg.Record.conns.query(ctx, e, parameters)
}

// query reads a member's parameters and these sections of its INFO, or the default ones.
func (c *Conns) query(ctx context.Context, e wire.Endpoint, parameters []string, sections ...string) (Info, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var info *redis.StringCmd
	settings := redis.NewMapStringStringCmd(ctx, append([]any{"CONFIG", "GET"}, toAnySlice(parameters)...)...)
	var note *redis.Cmd
	_, err := c.At(e).Pipelined(ctx, func(p redis.Pipeliner) error {
		note = p.Do(ctx, "ACL", "GETUSER", noteUser)
		info = p.Info(ctx, sections...)
		return p.Process(ctx, settings)
	})
	if errors.Is(err, redis.Nil) { // the member has no note
		err = cmp.Or(info.Err(), settings.Err())
	}
	if err != nil {
		return Info{}, fmt.Errorf("ask the Redis at %s: %w", address(e), normalizeError(err))
	}

	parsed := parseInfo(info.Val(), settings.Val())
	parsed.note = parseNote(note.Val())
	return parsed, nil
}

func toAnySlice(words []string) []any {
	all := make([]any, len(words))
	for i, word := range words {
		all[i] = word
	}
	return all
}

func endpoints(members []Member) []wire.Endpoint {
	all := make([]wire.Endpoint, len(members))
	for i := range members {
		all[i] = members[i].redis()
	}
	return all
}

// normalizeError strips details that vary, such as the local port, so that the stored reason stays
// stable.
func normalizeError(err error) error {
	var op *net.OpError
	if errors.As(err, &op) {
		return op.Err
	}
	return err
}
