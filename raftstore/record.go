package raftstore

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// Founding is one attempt by several agents to bootstrap a Raft cluster together. The
// agent that starts the attempt is the founder.
type Founding struct {
	ID      string   // becomes the cluster's name
	Members []Member // the founder first, the others by name
	Voters  int      // the first Voters members vote
}

// Member is one agent in a Founding.
type Member struct {
	Name   wire.NodeName
	Addr   string
	DataID string
}

func (f *Founding) founder() Member { return f.Members[0] }

func (f *Founding) voters() []Member { return f.Members[:f.Voters] }

// includes reports whether the agent is a member with the given data directory.
func (f *Founding) includes(name wire.NodeName, dataID string) bool {
	return slices.ContainsFunc(f.Members, func(m Member) bool { return m.Name == name && m.DataID == dataID })
}

func (f *Founding) validate() error {
	if f.ID == "" || len(f.Members) == 0 || f.Voters < 1 || f.Voters > len(f.Members) {
		return wire.Errorf(wire.CodeInvalidArgument, "invalid bootstrap request %+v", *f)
	}
	return nil
}

// record is a node's durable cluster membership. Its methods are pure functions. DESIGN.md
// explains how they prevent two clusters.
type record struct {
	// Cluster names the cluster whose data Dir holds or is about to receive.
	Cluster string `json:"cluster,omitempty"`
	// Promise is the founding that this node takes part in. It is kept until the founding is
	// known to have failed.
	Promise *Founding `json:"promise,omitempty"`
	// Abandoned lists the foundings from which this node will never accept an entry.
	Abandoned []string `json:"abandoned,omitempty"`
	// Recovered is the server list of the last Recover. It makes Recover idempotent.
	Recovered string `json:"recovered,omitempty"`
	// RecoveredAt is the index of the snapshot that the last Recover wrote, or 0.
	RecoveredAt uint64 `json:"recovered_at,omitempty"`
	// Former lists the clusters that this node left through Recover with Lost. Any agent still
	// in one of them was declared lost.
	Former []string `json:"former,omitempty"`
	// Superseded names the recovered cluster that replaced this node's cluster. Recover clears
	// it.
	Superseded string `json:"superseded,omitempty"`
}

// deploymentID returns the cluster whose Raft connections this node accepts, or "".
func (r record) deploymentID() string {
	switch {
	case r.Cluster != "":
		return r.Cluster
	case r.Promise != nil && !slices.Contains(r.Abandoned, r.Promise.ID):
		return r.Promise.ID
	}
	return ""
}

// promise commits the node to f. Errors: ErrConflict.
func (r record) promise(f Founding, name wire.NodeName, dataID string) (record, error) {
	switch held := r.Promise; {
	case r.Cluster != "":
		return r, wire.Errorf(wire.CodeConflict, "agent %s already belongs to a deployment", name)
	case !f.includes(name, dataID):
		return r, wire.Errorf(wire.CodeConflict, "agent %s has a different data directory than expected", name)
	case slices.Contains(r.Abandoned, f.ID):
		return r, wire.Errorf(wire.CodeConflict, "agent %s has abandoned this bootstrap attempt", name)
	case held != nil && (held.founder().Name != f.founder().Name || held.founder().DataID != f.founder().DataID):
		// Only the same founder may replace a founding with a new one.
		return r, wire.Errorf(wire.CodeConflict, "agent %s is already bootstrapping with %s", name, held.founder().Name)
	}
	r.Promise = &f
	return r, nil
}

// abandon leaves the founding, which may still succeed without this node. The caller must
// have checked that the node has no entries.
func (r record) abandon() record {
	if r.Promise != nil && !slices.Contains(r.Abandoned, r.Promise.ID) {
		r.Abandoned = append(slices.Clip(r.Abandoned), r.Promise.ID)
	}
	return r
}

// release drops the promise.
func (r record) release() record {
	r.Promise = nil
	return r
}

// join makes the node a member of cluster and abandons any other founding.
func (r record) join(cluster string) record {
	if r.Promise != nil && r.Promise.ID != cluster {
		r = r.abandon()
	}
	r.Promise, r.Cluster = nil, cluster
	return r
}

// isOver reports whether f can no longer succeed: its founder has withdrawn it, or a
// majority of its voters has abandoned it.
func (f *Founding) isOver(reported map[wire.NodeName]StatusReply) bool {
	founder := reported[f.founder().Name]
	if founder.DataID == f.founder().DataID && founder.Cluster == "" && founder.Promise != f.ID {
		return true
	}
	abandoned := 0
	for _, v := range f.voters() {
		if s := reported[v.Name]; s.DataID == v.DataID && slices.Contains(s.Abandoned, f.ID) {
			abandoned++
		}
	}
	return abandoned >= majority(f.Voters)
}

func majority(voters int) int { return voters/2 + 1 }
