package copies

import (
	"encoding/json"
	"fmt"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// Stored is an instance with three copies as a view of Raft has it.
type Stored struct {
	Row *wire.PersistentInstance
	// Record has no members until the coordinator has placed them.
	Record  Record
	Reports map[wire.NodeName]Report

	version uint64
	origin  wire.NodeName
}

// Load decodes the record of an instance, and its members' reports.
func Load(view *state.View, row *wire.PersistentInstance) (Stored, error) {
	s := Stored{Row: row, Reports: map[wire.NodeName]Report{}}
	raw, found := view.Copies(row.ID)
	if !found {
		return s, nil
	}

	s.version, s.origin = raw.Version, raw.Origin
	if len(raw.Record) == 0 {
		return s, nil
	}
	if err := json.Unmarshal(raw.Record, &s.Record); err != nil {
		return s, fmt.Errorf("read the members of %s: %w", row.ID, err)
	}

	for node, text := range raw.Reports {
		var report Report
		if err := json.Unmarshal(text, &report); err != nil {
			return s, fmt.Errorf("read the report of %s on %s: %w", row.ID, node, err)
		}
		s.Reports[node] = report
	}
	return s, nil
}

// IsGrowing reports whether a bucket has got its members, and the first has yet to start on the database of the
// single copy. No call may begin meanwhile, and those in progress may finish as on a single copy.
func IsGrowing(view *state.View, row *wire.PersistentInstance) bool {
	// These cases spare each call the decoding of the record.
	if !row.Layout().IsBucket() || len(row.Members) == 0 || Synced(row) > 0 {
		return false
	}

	s, err := Load(view, row)
	return err == nil && s.Record.Origin != "" && s.Record.UUID == ""
}

// Replace returns the command that replaces the record, unless another command has done so first.
func (s *Stored) Replace(record Record, status Status) state.SetCopies {
	text, _ := json.Marshal(record) // it has only plain fields

	cmd := state.SetCopies{
		ID: s.Row.ID, CreateIndex: s.Row.CreateIndex, Version: s.version, Record: text,
		Members: status.Members, URL: s.Row.Status.URL, Reason: status.Reason, ForcedAt: record.ForcedAt,
	}
	if status.Address != "" {
		cmd.URL = "mysql://" + status.Address
	}
	return cmd
}

// ReportOf returns the command that stores a member's report.
func (s *Stored) ReportOf(node wire.NodeName, report Report) state.ReportCopy {
	text, _ := json.Marshal(report) // it has only plain fields
	return state.ReportCopy{ID: s.Row.ID, CreateIndex: s.Row.CreateIndex, Node: node, Report: text}
}
