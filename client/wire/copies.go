package wire

import "strings"

// StorageMember is one copy of a persistent instance that has three.
type StorageMember struct {
	Node NodeName `json:"node"`
	// Address is the host:port of its database. Only the active member takes queries.
	Address string `json:"address,omitempty"`
	Active  bool   `json:"active,omitempty"`
	// Complete says that it runs, and has all data.
	Complete bool `json:"complete"`
	// Synced says that its database is complete. The member of a bucket may still lack files.
	Synced bool `json:"synced"`
	// Reason says why it is not complete. Command makes a new copy, if that needs a person.
	Reason  string `json:"reason,omitempty"`
	Command string `json:"command,omitempty"`
	// MoveTo is the node to which it is about to move.
	MoveTo NodeName `json:"move_to,omitempty"`
}

// MoveStorage is the body of POST /v1/storage/{framedb_id}/move.
type MoveStorage struct {
	// From is the node of the member that is replaced. A bucket with one copy needs none.
	From NodeName `json:"from,omitempty"`
	// To gets the new copy, and may be From. By default, it is a free node of the instance's tag.
	// For a bucket with one copy it is required, and the bucket's own node gives up a move.
	To NodeName `json:"to,omitempty"`
	// Force replaces the member without two other complete copies. The writes that only it has are lost.
	Force bool `json:"force,omitempty"`
	// Single lets a bucket leave its set, whose jobs and results then lack its objects.
	Single bool `json:"single,omitempty"`
}

// Addresses returns all addresses of a database that has several, separated by commas, and otherwise "".
// StorageStatus.URL has the active one.
func (p *PersistentInstance) Addresses() string {
	if p.External != nil && p.External.Fallbacks != "" {
		return p.External.Address + "," + p.External.Fallbacks
	}

	var addresses []string
	for _, m := range p.Members {
		if m.Address != "" {
			addresses = append(addresses, m.Address)
		}
	}
	return strings.Join(addresses, ",")
}

func (s *StorageSpec) validateCopies() error {
	var refusal string
	switch {
	case s.Copies == 0 || s.Copies == 1:
		return nil
	case s.Copies != 3:
		refusal = "give 1 or 3"
	case s.External != nil:
		refusal = "an external database decides how many copies it keeps: leave out copies or external"
	case s.Bodies != nil && s.Bodies.Set != "":
		refusal = "each bucket of a set lies on one node: leave out copies or each_node"
	case s.Bodies != nil && s.Bodies.Engine == EngineTiDB:
		refusal = "three copies run on MariaDB: leave out engine"
	case s.NodeTag == "":
		refusal = "three copies need a node tag that three nodes carry: give node_tag"
	case max(s.Replicas.PD, s.Replicas.TiKV, s.Replicas.TiDB) > 1 || len(s.Parameters.PD)+len(s.Parameters.TiKV) > 0:
		refusal = "three copies run on MariaDB, which has no PD and no TiKV: leave out replicas, and their parameters"
	default:
		return nil
	}
	return InField("copies", Errorf(CodeInvalidArgument, "%s", refusal))
}
