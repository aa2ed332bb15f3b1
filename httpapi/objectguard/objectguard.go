// Package objectguard admits the writes of objects for every interface. CheckChange decides about a key,
// and Admit about size, memory and room. Both keep a narrow token from disturbing the sources that it does
// not cover: from the keys that an ingestion uses, and from the room that the sources need.
package objectguard

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/recorded"
	"github.com/framedb/framedb/raftstore/state"
)

// Config configures a Guard.
type Config struct {
	View func() *state.View
	// Transfers counts the bytes of the agent's memory that transfers of objects hold.
	Transfers *web.Budget
	// Memory returns the bytes that a cluster uses and may use. A limit of 0 means none.
	Memory func(context.Context, *state.View, wire.ClusterName) (used, limit int64, err error)
	// Usage returns the bytes that a persistent instance uses.
	Usage func(context.Context, wire.FrameDBID) (int64, error)
}

// Guard is safe for concurrent use. A nil scope has all keys and all room.
type Guard struct {
	cfg Config

	mu      sync.Mutex
	indexes [3]uint64                  // of the mappings, ingestions and instances that users describes; guarded by mu
	users   map[wire.FrameDBID]*users  // guarded by mu
	ledgers map[wire.FrameDBID]*ledger // guarded by mu
}

// New returns a Guard.
func New(cfg Config) *Guard { return &Guard{cfg: cfg, ledgers: map[wire.FrameDBID]*ledger{}} }

// users lists the sources that depend on an instance. It is never modified.
type users struct {
	sources []wire.SourceID
	claims  []claim
}

// claim is a key of a source, together with the keys that continue it after the separator.
type claim struct {
	source         wire.SourceID
	key, separator string
}

func (c claim) covers(key objects.Key) bool {
	rest, found := strings.CutPrefix(string(key), c.key)
	return found && (rest == "" || strings.HasPrefix(rest, c.separator))
}

// instanceOf returns the cluster of a member, and otherwise id.
func instanceOf(id wire.FrameDBID) wire.FrameDBID {
	if cluster, _, member := id.SplitMember(); member {
		return wire.FrameDBID(cluster)
	}
	return id
}

func (g *Guard) usersOf(v *state.View, id wire.FrameDBID) *users {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := [3]uint64{v.TableIndex(wire.TableMappings), v.TableIndex(wire.TableIngestions), v.TableIndex(wire.TablePersistent)}
	if g.users == nil || now != g.indexes {
		g.indexes, g.users = now, map[wire.FrameDBID]*users{}
	}
	u := g.users[id]
	if u == nil {
		if u = findUsers(v, id); len(u.sources) > 0 { // a client can name any number of other instances
			g.users[id] = u
		}
	}
	return u
}

func findUsers(v *state.View, id wire.FrameDBID) *users {
	u := &users{}
	for _, m := range v.MappingsTo(wire.ClusterName(id)) {
		u.sources = append(u.sources, m.Source)
	}
	for _, in := range v.Ingestions() {
		switch {
		case in.Queue != nil && in.Queue.Cluster == wire.ClusterName(id): // keys such as KEY:bad and KEY:takers belong to it
			u.claims = append(u.claims, claim{in.Source, in.Queue.Key, ":"})
		case in.Record != nil && recordsInto(v, in.Record.Instance, id):
			u.claims = append(u.claims, claim{in.Source, "recordings/" + string(in.Source), "/"})
		case in.Target != id:
			continue
		}
		u.sources = append(u.sources, in.Source)
	}
	return u
}

// recordsInto reports whether a recording that names an instance or a set may have segments in id.
func recordsInto(v *state.View, name, id wire.FrameDBID) bool {
	p, found := v.Persistent(id)
	return found && recorded.IsNameOf(p, name)
}

// CheckChange refuses a key that is to be written or deleted if it is invalid, or if it belongs to the frames,
// the queue or the recording of a source outside the scope.
func (g *Guard) CheckChange(scope *web.Scope, id wire.FrameDBID, key objects.Key) error {
	if err := web.FirstError(key.Validate(), scope.Key(key)); err != nil || scope == nil {
		return err
	}
	claims := g.usersOf(g.cfg.View(), instanceOf(id)).claims
	if slices.ContainsFunc(claims, func(c claim) bool { return c.covers(key) && scope.Source(string(c.source)) != nil }) || g.isAmongForeignResults(scope, id, key) {
		return wire.Errorf(wire.CodeForbidden, "the key %q belongs to the queue or the recording of a source that the token does not allow: give another key", web.Clip(string(key)))
	}
	return nil
}

// isAmongForeignResults reports whether a key lies in the folder of a recorded stage's source outside the
// scope. A query over that folder would read the object, whatever its name.
func (g *Guard) isAmongForeignResults(scope *web.Scope, id wire.FrameDBID, key objects.Key) bool {
	rest, isRecording := strings.CutPrefix(string(key), "recordings/")
	source, _, _ := strings.Cut(rest, "/")

	v := g.cfg.View()
	r, isRecorded := v.RecordedStageOf(wire.SourceID(source))
	return isRecording && isRecorded && recordsInto(v, r.Instance, id) && scope.Source(source) != nil
}

// CheckNotLinked refuses a key in a link for any scope. The store does that too, but only when it gets the bytes.
func (g *Guard) CheckNotLinked(id wire.FrameDBID, key objects.Key) error {
	for _, folder := range g.cfg.View().LinkFolders(id) {
		if strings.HasPrefix(string(key), folder) {
			return wire.Errorf(wire.CodeForbidden, "%q is in the link %q, which FrameDB only reads: use another folder", key, string(id)+"/"+folder)
		}
	}
	return nil
}

// CheckSize returns an ErrTooLarge for any scope if an instance does not take an object of this size.
// The store does that too, but only when it gets the bytes.
func (g *Guard) CheckSize(id wire.FrameDBID, size int64) error {
	if size <= objects.MaxSize { // every instance takes it, so most puts need no view
		return nil
	}
	p, _ := g.cfg.View().Persistent(id)
	return buckets.CheckObjectSize(p, size)
}

// MaxSize returns the largest size that CheckSize allows.
func (g *Guard) MaxSize(id wire.FrameDBID) int64 {
	p, _ := g.cfg.View().Persistent(id)
	return buckets.MaxObjectSize(p)
}
