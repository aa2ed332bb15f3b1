package actors

import (
	"sync"

	"github.com/framedb/framedb/actors/memory"
	"github.com/framedb/framedb/actors/persistent"
	"github.com/framedb/framedb/actors/round"
	"github.com/framedb/framedb/actors/routing"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// records holds the records of the items that this node manages. It is safe for concurrent
// use.
type records struct {
	password string

	mu     sync.Mutex
	byName map[wire.ClusterName]*memory.Record   // guarded by mu
	byID   map[wire.FrameDBID]*persistent.Record // guarded by mu
	// locks keeps a lock for every item name that was ever used. Each costs only a few bytes.
	locks map[state.Item]round.Turn // guarded by mu
}

var _ routing.Outboxes = (*records)(nil)

func newRecords(password string) *records {
	return &records{
		password: password,
		byName:   map[wire.ClusterName]*memory.Record{},
		byID:     map[wire.FrameDBID]*persistent.Record{},
		locks:    map[state.Item]round.Turn{},
	}
}

// open returns the cluster's record, creating it if necessary.
func (r *records) open(name wire.ClusterName) *memory.Record {
	r.mu.Lock()
	defer r.mu.Unlock()
	if rec, ok := r.byName[name]; ok {
		return rec
	}
	rec := memory.NewRecord(r.password, r.lockOfLocked(state.Item{Cluster: name}))
	r.byName[name] = rec
	return rec
}

// openStorage returns the record of a persistent instance, creating it if necessary.
func (r *records) openStorage(id wire.FrameDBID) *persistent.Record {
	r.mu.Lock()
	defer r.mu.Unlock()
	rec, ok := r.byID[id]
	if !ok {
		rec = persistent.NewRecord(r.lockOfLocked(state.Item{Storage: id}))
		r.byID[id] = rec
	}
	return rec
}

func (r *records) dropStorage(id wire.FrameDBID, rec *persistent.Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byID[id] == rec {
		delete(r.byID, id)
	}
}

// getStorage returns the record of a persistent instance that this node owns.
func (r *records) getStorage(id wire.FrameDBID) (*persistent.Record, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	rec, ok := r.byID[id]
	return rec, ok
}

// lockOf returns the lock for work on an item or its leftover.
func (r *records) lockOf(i state.Item) round.Turn {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lockOfLocked(i)
}

func (r *records) lockOfLocked(i state.Item) round.Turn {
	turn, ok := r.locks[i]
	if !ok {
		turn = round.NewTurn()
		r.locks[i] = turn
	}
	return turn
}

// drop closes a record.
func (r *records) drop(name wire.ClusterName, rec *memory.Record) {
	r.mu.Lock()
	if r.byName[name] == rec {
		delete(r.byName, name)
	}
	r.mu.Unlock()
	rec.Close(wire.Errorf(wire.CodeNotFound, "cluster %q is no longer owned by this node", name))
}

// get returns the record of a cluster that this node works on.
func (r *records) get(name wire.ClusterName) (*memory.Record, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	rec, ok := r.byName[name]
	return rec, ok
}

// all returns every record by its cluster's name.
func (r *records) all() map[wire.ClusterName]*memory.Record {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make(map[wire.ClusterName]*memory.Record, len(r.byName))
	for name, rec := range r.byName {
		all[name] = rec
	}
	return all
}

// close closes every record.
func (r *records) close() {
	for _, rec := range r.all() {
		rec.Close(wire.Errorf(wire.CodeUnavailable, "the agent is stopping"))
	}
}

// Outbox implements routing.Outboxes.
func (r *records) Outbox(name wire.ClusterName) (*routing.Outbox, bool) {
	rec, ok := r.get(name)
	if !ok {
		return nil, false
	}
	return rec.Outbox, true
}

// NoOutboxes implements routing.Outboxes.
func (r *records) NoOutboxes() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.byName) == 0
}

// AllOutboxes implements routing.Outboxes.
func (r *records) AllOutboxes() []*routing.Outbox {
	var boxes []*routing.Outbox
	for _, rec := range r.all() {
		boxes = append(boxes, rec.Outbox)
	}
	return boxes
}

// DataLosses returns the latest data loss of each cluster of this node that had one.
func (a *Actors) DataLosses() map[wire.ClusterName]memory.DataLoss {
	all := map[wire.ClusterName]memory.DataLoss{}
	for name, record := range a.records.all() {
		if loss, ok := record.DataLoss(); ok {
			all[name] = loss
		}
	}
	return all
}

// SkippedSettings returns, for each cluster of this node, the settings that its servers lack.
func (a *Actors) SkippedSettings() map[wire.ClusterName][]string {
	all := map[wire.ClusterName][]string{}
	for name, record := range a.records.all() {
		if skipped := record.SkippedSettings(); len(skipped) > 0 {
			all[name] = skipped
		}
	}
	return all
}
