package state

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Copies is the row about the members of a persistent instance with three copies. The store does not
// read the record or the reports, so the rules of internal/persistent/copies can change without Apply.
// Only agents get the row, because the record has a key.
type Copies struct {
	ID wire.FrameDBID `json:"framedb_id"`
	// Origin is the node of the instance's single copy, if it had one first. Generation is the first one with three.
	Origin     wire.NodeName `json:"origin,omitempty"`
	Generation uint64        `json:"generation,omitempty"`
	// Version counts the changes of Record.
	Version uint64                            `json:"version"`
	Record  json.RawMessage                   `json:"record,omitempty"`
	Reports map[wire.NodeName]json.RawMessage `json:"reports,omitempty"`
}

// Copies returns the row about an instance's members, and watches it.
func (v *View) Copies(id wire.FrameDBID) (*Copies, bool) {
	return findOne[Copies](v, tableCopies, byID, string(id))
}

// SetCopies replaces the record of an instance's members, and what users see of them. It applies only
// if the record still has Version, which is 0 for the first one. It needs data format 13.
//
// Result: none. Errors: ErrNotFound, ErrConflict (the record has changed).
type SetCopies struct {
	ID          wire.FrameDBID  `json:"framedb_id"`
	CreateIndex uint64          `json:"create_index"`
	Version     uint64          `json:"version"`
	Record      json.RawMessage `json:"record"`

	Members  []wire.StorageMember `json:"members,omitempty"`
	URL      string               `json:"url,omitempty"`
	Reason   string               `json:"reason,omitempty"`
	ForcedAt time.Time            `json:"forced_at,omitzero"`
}

// ReportCopy stores what the agent of one member has seen. It needs data format 13.
//
// Result: none. Errors: ErrNotFound, ErrConflict (the node has no member).
type ReportCopy struct {
	ID          wire.FrameDBID  `json:"framedb_id"`
	CreateIndex uint64          `json:"create_index"`
	Node        wire.NodeName   `json:"node"`
	Report      json.RawMessage `json:"report"`
}

func (SetCopies) Type() CommandType  { return "storage.copies" }
func (ReportCopy) Type() CommandType { return "storage.copy" }

// copiesOf returns an instance, and a copy of the row about its members.
func (t *tx) copiesOf(id wire.FrameDBID, createIndex uint64) (*wire.PersistentInstance, Copies, error) {
	row, found := t.Persistent(id)
	if !found || row.CreateIndex != createIndex || !row.Layout().HasCopies {
		return nil, Copies{}, wire.Errorf(wire.CodeNotFound, "persistent instance %q with three copies is unknown", id)
	}

	copies := Copies{ID: id}
	if old, found := t.Copies(id); found {
		copies = *old
	}

	reports := map[wire.NodeName]json.RawMessage{}
	maps.Copy(reports, copies.Reports)
	copies.Reports = reports
	return row, copies, nil
}

// changeCopies lets an instance grow from one copy to three, and refuses the way back.
func (t *tx) changeCopies(old *wire.PersistentInstance, spec *wire.StorageSpec) error {
	switch {
	case old.Layout().HasCopies == spec.Layout().HasCopies:
		return nil
	case old.Layout().HasCopies:
		return wire.InField("copies", wire.Errorf(wire.CodeConflict,
			"persistent instance %q cannot go back to one copy: create another one, and copy with framedb object cp", old.ID))
	case old.Move != nil:
		return wire.InField("copies", wire.Errorf(wire.CodeConflict, "bucket %q is moving to node %s: wait until that has ended", old.ID, old.Move.To))
	case old.Status.Phase != wire.PhaseReady || old.Status.Engine != wire.EngineMariaDB:
		return wire.InField("copies", wire.Errorf(wire.CodeConflict,
			"only a ready instance on MariaDB can get further copies: see framedb storage info %s", old.ID))
	}

	t.insert(tableCopies, &Copies{ID: old.ID, Origin: old.Status.Owner, Generation: old.Generation + 1})
	return nil
}

func hasMember(row *wire.PersistentInstance, node wire.NodeName) bool {
	return slices.ContainsFunc(row.Members, func(m wire.StorageMember) bool { return m.Node == node })
}

func (c SetCopies) apply(t *tx) (any, error) {
	old, copies, err := t.copiesOf(c.ID, c.CreateIndex)
	if err != nil {
		return nil, err
	}
	if copies.Version != c.Version {
		return nil, wire.Errorf(wire.CodeConflict, "the members of persistent instance %q have just changed: try again", c.ID)
	}

	row := *old
	row.Members = c.Members
	row.Status.URL, row.Status.AddressReason, row.Status.ForcedAt = c.URL, c.Reason, c.ForcedAt
	if len(c.Members) > 0 && row.Bodies != nil && row.Bodies.Node != "" { // a bucket that had one copy
		bodies := *row.Bodies
		bodies.Node = ""
		row.Bodies = &bodies
	}

	row.Status.CompleteCopies = 0
	for _, m := range c.Members {
		if m.Complete {
			row.Status.CompleteCopies++
		}
	}
	if !reflect.DeepEqual(&row, old) {
		t.putStorage(&row)
	}

	// The reports stay during a removal, which drops each member that has reported its end.
	if row.Status.Phase != wire.PhaseRemoving {
		maps.DeleteFunc(copies.Reports, func(node wire.NodeName, _ json.RawMessage) bool { return !hasMember(&row, node) })
	}
	if !bytes.Equal(copies.Record, c.Record) {
		copies.Version, copies.Record = c.Version+1, c.Record
	}
	t.insert(tableCopies, &copies)
	return nil, nil
}

func (c ReportCopy) apply(t *tx) (any, error) {
	row, copies, err := t.copiesOf(c.ID, c.CreateIndex)
	if err != nil {
		return nil, err
	}
	if !hasMember(row, c.Node) {
		return nil, wire.Errorf(wire.CodeConflict, "node %q has no member of persistent instance %q", c.Node, c.ID)
	}

	copies.Reports[c.Node] = c.Report
	t.insert(tableCopies, &copies)
	return nil, nil
}
