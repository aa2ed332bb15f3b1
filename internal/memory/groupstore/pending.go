package groupstore

import (
	"context"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

const fnOldest redismaster.Function = "group_oldest"

// OldestPending returns, for each of the sources that has one, the pending frame that was delivered first.
func (st Store) OldestPending(ctx context.Context, g wire.GroupName, sources []wire.SourceID) (map[wire.SourceID]*wire.PendingFrame, error) {
	oldest := map[wire.SourceID]*wire.PendingFrame{}
	for piece := range slices.Chunk(sources, sourcesPerCall) {
		reply, err := st.call(ctx, fnOldest, withSources([]string{string(g)}, piece))
		if err != nil {
			return nil, err
		}

		for row := range slices.Chunk(redismaster.Strings(reply), 4) {
			if len(row) == 4 {
				oldest[wire.SourceID(row[0])] = &wire.PendingFrame{Consumer: row[1], Frame: row[2], File: row[3]}
			}
		}
	}
	return oldest, nil
}
