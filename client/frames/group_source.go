package frames

import (
	"context"
	_ "embed"
	"errors"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/wire"
)

//go:embed group_source.lua
var groupSourceScript string

// SourceState describes a source that is mapped for consumer groups.
type SourceState struct {
	Source  wire.SourceID
	History int       // how many frames are kept for groups that start later
	Newest  time.Time // when the newest frame was announced; zero without one
	// ByWriter and ByAgent count the frames announced by their writer and by an agent.
	ByWriter, ByAgent int64
}

// SourceStates lists the sources that have a history.
func (c *Cluster) SourceStates(ctx context.Context) ([]SourceState, error) {
	reply, err := c.run(ctx, fnGroupSources, true, nil, nil)
	rows, _ := reply.([]any)
	states := make([]SourceState, 0, len(rows))
	for _, row := range rows {
		f := texts(row)
		if len(f) != 5 {
			continue
		}
		s := SourceState{Source: wire.SourceID(f[0])}
		s.History, _ = strconv.Atoi(f[1])
		if d, err := ParseEntry(f[2]); err == nil {
			s.Newest = d.Mark.Announced()
		}
		s.ByWriter, _ = strconv.ParseInt(f[3], 10, 64)
		s.ByAgent, _ = strconv.ParseInt(f[4], 10, 64)
		states = append(states, s)
	}
	return states, err
}

// SetHistory sets how many frames of a source are kept for groups that start later.
func (c *Cluster) SetHistory(ctx context.Context, source wire.SourceID, frames int) error {
	_, err := c.number(ctx, fnGroupHistory, []string{string(source), strconv.Itoa(frames)})
	return err
}

// ForgetSource releases the history of a source that no longer has groups on this cluster.
func (c *Cluster) ForgetSource(ctx context.Context, source wire.SourceID) error {
	return c.SetHistory(ctx, source, 0)
}

// CopyGroups prepares a source's move by creating its groups on another cluster. They
// collect frames there but deliver none until SourceArrived, so that the frames on this
// cluster come first.
//
// Errors: those of JoinGroup.
func (c *Cluster) CopyGroups(ctx context.Context, source wire.SourceID, to *Cluster) error {
	reply, err := c.run(ctx, fnGroupExport, true, nil, []string{string(source)})
	groups, _ := reply.([]any)
	for _, g := range groups {
		_, failed := to.number(ctx, fnGroupImport, append([]string{string(source)}, texts(g)...))
		err = errors.Join(err, failed)
	}
	return err
}

// SourceArrived starts the deliveries of a source that moved to this cluster.
func (c *Cluster) SourceArrived(ctx context.Context, g wire.GroupName, source wire.SourceID) error {
	_, err := c.number(ctx, fnGroupArrive, []string{string(g), string(source)})
	return err
}

// RetireSource removes a source from a group. It does nothing while the source has waiting
// or pending frames.
func (c *Cluster) RetireSource(ctx context.Context, g wire.GroupName, source wire.SourceID) error {
	_, err := c.number(ctx, fnGroupRetire, []string{string(g), string(source)})
	return err
}
