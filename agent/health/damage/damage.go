// Package damage remembers the objects that an agent has found damaged, and reports them as
// findings until they are replaced or deleted.
//
// Outside buckets, an agent learns of damage only when it reads the object itself, and only if the
// object has at most about 6 MiB. A read that goes directly to the database is not reported.
package damage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/lib/shell"
)

const (
	// maxKeys bounds the objects that are remembered for one instance.
	maxKeys = 10
	// checkInterval is how long a finding outlasts a repair that did not pass through this agent.
	checkInterval = 15 * time.Second
	// rereadInterval is how often an object is read although its listing has not changed. MariaDB
	// logs the whole damaged page at each read, which takes tens of KiB.
	rereadInterval = time.Hour
)

// Objects is the set of damaged objects. The zero value is empty, and safe for concurrent use.
type Objects struct {
	mu   sync.Mutex
	keys map[wire.FrameDBID][]objects.Key // guarded by mu; no list is empty
}

// ObserveObject records the result of a call for an object. It is a pool's ObserveObject.
func (o *Objects) ObserveObject(id wire.FrameDBID, key objects.Key, err error) {
	damaged := errors.Is(err, wire.ErrCorrupt)
	if err != nil && !damaged && !errors.Is(err, wire.ErrNotFound) {
		return // the call has not seen the object
	}

	o.mu.Lock()
	defer o.mu.Unlock()

	keys := o.keys[id]
	i := slices.Index(keys, key)
	switch {
	case damaged && i < 0 && len(keys) < maxKeys:
		if o.keys == nil {
			o.keys = map[wire.FrameDBID][]objects.Key{}
		}
		o.keys[id] = append(keys, key)
	case !damaged && i >= 0 && len(keys) == 1:
		delete(o.keys, id)
	case !damaged && i >= 0:
		o.keys[id] = slices.Delete(keys, i, i+1)
	}
}

func (o *Objects) snapshot() map[wire.FrameDBID][]objects.Key {
	o.mu.Lock()
	defer o.mu.Unlock()

	all := map[wire.FrameDBID][]objects.Key{}
	for id, keys := range o.keys {
		all[id] = slices.Sorted(slices.Values(keys))
	}
	return all
}

// Follow checks the damaged objects periodically until ctx ends.
func (o *Objects) Follow(ctx context.Context, storeOf func(wire.FrameDBID) *objects.Store) {
	var read map[version]time.Time
	for retry.Sleep(ctx, checkInterval) {
		read = o.check(ctx, storeOf, read)
	}
}

// version is an object as a listing shows it, which does not read its bytes.
type version struct {
	id       wire.FrameDBID
	key      objects.Key
	modified int64
}

// check forgets the objects that are intact or gone, also with their instance. It returns when
// each damaged version was read, which the next check needs as before.
func (o *Objects) check(ctx context.Context, storeOf func(wire.FrameDBID) *objects.Store, before map[version]time.Time) map[version]time.Time {
	read := map[version]time.Time{}
	for id, keys := range o.snapshot() {
		for _, key := range keys {
			v, listed := versionOf(ctx, storeOf(id), id, key)
			if listed && time.Since(before[v]) < rereadInterval {
				read[v] = before[v]
				continue
			}

			_, err := storeOf(id).Stat(ctx, key)
			o.ObserveObject(id, key, err)
			if listed && errors.Is(err, wire.ErrCorrupt) {
				read[v] = time.Now()
			}
		}
	}
	return read
}

func versionOf(ctx context.Context, store *objects.Store, id wire.FrameDBID, key objects.Key) (v version, listed bool) {
	page, err := store.List(ctx, objects.ListOptions{Prefix: string(key), Limit: 1})
	if err != nil || len(page.Objects) == 0 || page.Objects[0].Key != key {
		return version{}, false
	}
	return version{id, key, page.Objects[0].Modified.UnixMilli()}, true
}

// Findings returns one finding for each damaged object of a persistent instance. Agents that have
// seen the same object, and have the same backup targets, report the same text.
func (o *Objects) Findings(persistent func(wire.FrameDBID) (*wire.PersistentInstance, bool), targets []wire.BackupTarget) (list []wire.Finding) {
	all := o.snapshot()
	for _, id := range slices.Sorted(maps.Keys(all)) {
		p, isReported := persistent(id)
		if !isReported {
			continue
		}

		remedy, command := advice(p, targets)
		for _, key := range all[id] {
			list = append(list, wire.Finding{
				Grade: wire.GradeWrong, Check: findings.FrameDBs, Storage: id,
				What:    fmt.Sprintf("object %q of persistent instance %s is damaged, and cannot be read", key, id),
				Remedy:  remedy + " Check the database's log and its disk: other objects may be damaged too.",
				Command: command,
			})
		}
	}
	return list
}

// advice names a target in its command, which is refused without one unless the agent has exactly one.
func advice(p *wire.PersistentInstance, targets []wire.BackupTarget) (remedy, command string) {
	if len(targets) == 0 {
		return "Replace it or delete it. The agent has no backup target to restore it from.", ""
	}

	var names []string
	for _, target := range targets {
		names = append(names, string(target.Name))
	}

	remedy = "Replace it, delete it, or restore it alone: give backup restore both --key and --overwrite."
	if len(names) > 1 {
		remedy += " Its backups may be in any of the targets " + strings.Join(names, ", ") + "."
	}

	likeliest := names[0]
	if p.Backup != nil && slices.Contains(names, p.Backup.Target) {
		likeliest = p.Backup.Target
	}
	return remedy, shell.Join("framedb", "backup", "list", string(p.ID), "--target", likeliest)
}
