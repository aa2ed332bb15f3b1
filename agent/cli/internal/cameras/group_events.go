package cameras

import (
	"context"
	"fmt"
	"time"

	"github.com/framedb/framedb/agent/cli/internal/command"
	"github.com/framedb/framedb/client/wire"
)

const groupEventsHelp = `Each cluster keeps the newest 100 events of its consumer groups in Redis: frames that
failed, consumers that left with unacknowledged frames, groups that ended, and
interruptions of announcements.`

func groupEvents(ctx context.Context, s *command.Session, _ []string) error {
	list, err := s.Client.Groups(ctx, "")
	if err != nil {
		return err
	}
	defer unreachableGroups(s, list)
	return s.Print(append([]wire.GroupEvent{}, list.Events...), func() {
		t := command.NewTable(s.Out, "TIME", "CLUSTER", "EVENT")
		for _, e := range list.Events {
			t.Row(time.UnixMilli(e.AtMS).Format(time.DateTime), e.Cluster, groupEventText(e))
		}
		t.Flush()
	})
}

func groupEventText(e wire.GroupEvent) string {
	switch e.Kind {
	case wire.GroupEnded:
		return fmt.Sprintf("group %s ended: it had no consumer for ten minutes", e.Group)
	case wire.FrameFailed:
		text := fmt.Sprintf("frame %s failed in group %s after three deliveries", e.Frame, e.Group)
		return command.JoinSet(": ", text, e.File, e.Reason)
	case wire.ConsumerLeft:
		return fmt.Sprintf("consumer %s on %s left group %s; unacknowledged frames: %d", e.Client, e.Node, e.Group, e.Frames)
	case wire.AnnouncementsInterrupted:
		return fmt.Sprintf("announcements were interrupted for %s; frames announced late: %d", seconds(e.ForMS), e.Frames)
	}
	return string(e.Kind)
}

// lastFailures returns the newest failure that the events have for each row of groupTable.
func lastFailures(events []wire.GroupEvent) map[groupRow]wire.GroupEvent {
	last := map[groupRow]wire.GroupEvent{}
	for _, e := range events {
		if key, isKey := wire.ParseFrame(e.Frame); isKey && e.Kind == wire.FrameFailed {
			last[groupRow{e.Group, e.Cluster, key.Source()}] = e
		}
	}
	return last
}
