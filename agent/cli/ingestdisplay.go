package cli

import (
	"fmt"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/filerun"
)

// spoolLine summarizes the frames that wait on disk.
func spoolLine(st wire.IngestStatus) string {
	var frames uint64
	var lag int64
	for _, l := range st.Lanes {
		frames += l.SpoolFrames
		lag = max(lag, l.LagMS)
	}
	return fmt.Sprintf(", %d on disk, lag %s", frames, lagOf(lag))
}

func (s *session) ingestedTable(source wire.SourceID, sum *filerun.Summary) {
	t := newTable(s.out, "SOURCE", "FRAMES", "DUPLICATES", "ON DISK", "FAILED")
	t.row(source, sum.Frames, sum.Duplicates, sum.Spooled, sum.Failed)
	t.flush()
}

func (s *session) filerun() *filerun.Session {
	return filerun.NewSession(s.cmd, s.client, s.terminal, spoolLine, s.objectsOf, func(source wire.SourceID, sum *filerun.Summary) error {
		return s.print(sum, func() { s.ingestedTable(source, sum) })
	})
}
