package groupstore

import (
	"context"
	_ "embed"
	"slices"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

//go:embed source.lua
var sourceScript string

// AnnouncedKey is the hash that counts each source's announced frames; see group.lua.
const AnnouncedKey = "framedb:announced"

// SourceState describes a source that is mapped for consumer groups.
type SourceState struct {
	Source  wire.SourceID
	History int       // how many frames are kept for groups that start later
	Newest  time.Time // when the newest frame was announced; zero without one
	// ByWriter and ByAgent count the frames announced by their writer and by an agent.
	ByWriter, ByAgent int64
}

// SourceStates lists the sources that have a history.
func (st Store) SourceStates(ctx context.Context) ([]SourceState, error) {
	reply, err := st.master.Read(ctx, "HKEYS", "framedb:histories")
	if err != nil {
		return nil, err
	}

	names := redismaster.Strings(reply)
	if len(names) == 0 {
		return st.sourceStates(ctx, nil) // the call loads the library, which writers need
	}

	var all []SourceState
	for piece := range slices.Chunk(names, sourcesPerCall) {
		states, err := st.sourceStates(ctx, piece)
		if err != nil {
			return nil, err
		}
		all = append(all, states...)
	}
	return all, nil
}

func (st Store) sourceStates(ctx context.Context, sources []string) ([]SourceState, error) {
	reply, err := st.call(ctx, fnSources, sources)
	rows, _ := reply.([]any)
	states := make([]SourceState, 0, len(rows))
	for _, row := range rows {
		f := redismaster.Strings(row)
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
func (st Store) SetHistory(ctx context.Context, source wire.SourceID, frames int) error {
	_, err := st.number(ctx, fnHistory, []string{string(source), strconv.Itoa(frames)})
	return err
}

// ForgetSourceAsOf releases the history of a source that no longer has groups on this cluster.
// It spares a source that a plan has mapped here after index.
func (st Store) ForgetSourceAsOf(ctx context.Context, source wire.SourceID, index uint64) error {
	_, err := st.number(ctx, fnHistory, []string{string(source), "0", strconv.FormatUint(index, 10)})
	return err
}
