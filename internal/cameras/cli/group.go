package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// rateOver is the time over which group list measures rates.
	rateOver = time.Second
	// The group list command marks a source with (!) if its newest frame is at least silentMS
	// old, or if a frame has been pending for at least stuckMS.
	silentMS, stuckMS = 30_000, 60_000
)

func groupCommand(a *command.App) *cobra.Command {
	return command.Group("group", "Manage consumer groups", groupList(a), groupCreate(a), groupUpdate(a))
}

func groupList(a *command.App) *cobra.Command {
	var cluster string
	var all bool
	cmd := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List consumer groups with their consumers and lag",
		Long: `List consumer groups with each of their sources: the consumer that gets its frames,
how many it acknowledges a second (FPS), the age of the source's newest frame (LAST FRAME),
how many frames wait (LAG) or are being worked on (PENDING) and for how long, and how many
were acknowledged, dropped because too many waited, abandoned after three deliveries (FAILED),
and gone from Redis before they were read (LOST). Sources without a group are listed under "-".

TIME is from a frame's delivery to its acknowledgement, and AGE from its capture. Both give the
median and the P99 of the last minute. Rates are measured over one second. (!) marks what needs attention.
NOTES name the file of the oldest pending frame with its consumer, and the last failure with its reason.

More than 50 rows are summed up as one row for each group, unless you give --all. JSON is always complete.
A source is remote if it is read on another node than the one that has its pixels.`,
		RunE: a.Run(func(ctx context.Context, s *command.Session, _ []string) error {
			list, err := s.Client.Groups(ctx, wire.ClusterName(cluster))
			if err != nil {
				return err
			}
			before, sampledAt := list, time.Now()
			if len(list.Groups) > 0 && !s.JSON() {
				retry.Sleep(ctx, rateOver)
				if list, err = s.Client.Groups(ctx, wire.ClusterName(cluster)); err != nil {
					return err
				}
			}
			if !s.JSON() && (cluster != "" || len(list.Unreachable) > 0) {
				list.Records = nil // their sources may be on the other clusters
			}
			show := groupTable
			if !all && groupRows(list) > maxGroupRows {
				show = groupSummary
			}
			return s.Print(list, func() { show(s, list, before, time.Since(sampledAt)) })
		}),
	}
	cmd.Flags().StringVar(&cluster, "cluster", "", "only the groups of this cluster")
	cmd.Flags().BoolVar(&all, "all", false, "print a row for each source, however many there are")
	command.Must(cmd.RegisterFlagCompletionFunc("cluster", a.CompleteClusters(-1)))
	return cmd
}

// groupTable prints list. It computes rates by comparing list with the earlier listing in
// before.
func groupTable(s *command.Session, list, before wire.GroupList, elapsed time.Duration) {
	earlier, stages := sourcesByRow(before), stagesIn(list)
	failures := lastFailures(list.Events)
	t := command.NewTable(s.Out, "GROUP", "TAG", "CLUSTER", "SOURCE", "CONSUMER", "FPS", "LAST FRAME", "LAG", "PENDING", "ACKED", "DROPPED", "FAILED", "LOST", "TIME", "AGE", "NOTES")
	for _, g := range list.Groups {
		name := string(g.Name)
		if g.Name.Anonymous() {
			name = "(own)"
		}
		for _, now := range g.Sources {
			previous := earlier[groupRow{g.Name, g.Cluster, now.Source}]
			dropped := fmt.Sprint(now.Dropped)
			if now.Dropped > previous.Dropped { // drops are expected with keep_last 1
				dropped = markIf(dropped+" ("+frameRate(now.Dropped-previous.Dropped, elapsed)+"/s)", g.KeepLast > 1)
			}
			took, age := timeCells(now.LastMinute)
			notes := command.JoinSet("; ", groupNotes(g, now), pendingNote(g, now), failureNote(now, failures[groupRow{g.Name, g.Cluster, now.Source}]))
			t.Row(name, g.NodeTag, g.Cluster, now.Source, consumerCell(g, now.Consumer), frameRate(now.Acknowledged-previous.Acknowledged, elapsed), lastFrameCell(now.NewestMS, now.Ended, stages.write(now.Source)),
				backlog(now.Waiting, now.LagMS), markIf(backlog(now.Pending, now.PendingMS), now.PendingMS >= stuckMS),
				now.Acknowledged, dropped, now.Failed, now.Lost, took, age, notes)
		}
	}
	for _, r := range recordsWithoutSources(list) {
		t.Row(r.Name, r.NodeTag, "-", "-", "-", "-", "-", "-", "-", "-", "-", "-", "-", "-", "-", "waits for "+strings.Join(r.Sources, " "))
	}
	for _, u := range list.Unread {
		t.Row("-", u.NodeTag, u.Cluster, u.Source, "-", "-", lastFrameCell(u.NewestMS, u.Ended, stages.write(u.Source)), "-", "-", "-", "-", "-", "-", "-", "-", "")
	}
	t.Flush()
	remoteReads(s, list)
	unreachableGroups(s, list)
}

// stageSet has the groups that have forwarded frames. Their sources may be silent while all is well.
type stageSet map[wire.GroupName]bool

func stagesIn(list wire.GroupList) stageSet {
	stages := stageSet{}
	for _, g := range list.Groups {
		if slices.ContainsFunc(g.Sources, func(s wire.GroupSource) bool { return s.Forwarded > 0 }) {
			stages[g.Name] = true
		}
	}
	return stages
}

// write reports whether a source is that of a stage.
func (s stageSet) write(source wire.SourceID) bool {
	name, _, hasDot := strings.Cut(string(source), ".")
	return hasDot && s[wire.GroupName(name)]
}

// groupRow identifies a row of groupTable.
type groupRow struct {
	group   wire.GroupName
	cluster wire.ClusterName
	source  wire.SourceID
}

func sourcesByRow(list wire.GroupList) map[groupRow]wire.GroupSource {
	rows := map[groupRow]wire.GroupSource{}
	for _, g := range list.Groups {
		for _, source := range g.Sources {
			rows[groupRow{g.Name, g.Cluster, source.Source}] = source
		}
	}
	return rows
}

func recordsWithoutSources(list wire.GroupList) []wire.GroupRecord {
	sources := map[wire.GroupName]int{}
	for _, g := range list.Groups {
		sources[g.Name] += len(g.Sources)
	}
	return slices.DeleteFunc(slices.Clone(list.Records), func(r wire.GroupRecord) bool { return sources[r.Name] > 0 })
}

func frameRate(frames int64, elapsed time.Duration) string {
	return fmt.Sprintf("%.1f", float64(max(0, frames))/elapsed.Seconds())
}

// timeCells formats the medians and P99s of a frame's time and age.
func timeCells(t *wire.GroupTimes) (took, age string) {
	if t == nil {
		return "-", "-"
	}
	format := func(ms float64) string {
		switch {
		case ms < 10:
			return fmt.Sprintf("%.1f ms", ms)
		case ms < 1000:
			return fmt.Sprintf("%.0f ms", ms)
		}
		return seconds(int64(ms))
	}
	return format(t.MedianMS) + " / " + format(t.P99MS), format(t.AgeMedianMS) + " / " + format(t.AgeP99MS)
}

func markIf(cell string, needed bool) string {
	if needed {
		return cell + " (!)"
	}
	return cell
}

func lastFrameCell(ms int64, ended, isForwarded bool) string {
	if ended {
		return "ended"
	}
	if ms == 0 {
		return "-"
	}
	return markIf(seconds(ms), ms >= silentMS && !isForwarded)
}

func groupNotes(g wire.Group, source wire.GroupSource) string {
	var remarks []string
	if g.Permanent {
		remarks = append(remarks, "permanent")
	} else if len(g.Consumers) == 0 {
		remarks = append(remarks, "ends in "+(time.Duration(g.EndsIn)*time.Millisecond).Round(time.Second).String())
	}
	if source.Remote {
		remarks = append(remarks, "remote")
	}
	if source.Forwarded > 0 {
		remarks = append(remarks, fmt.Sprintf("%d forwarded", source.Forwarded))
	}
	if source.WithoutSize > 0 {
		remarks = append(remarks, fmt.Sprintf("%d lacked the requested size (!)", source.WithoutSize))
	}
	for _, c := range g.Consumers {
		if c.PinnedBytes > 0 && (g.Spread || c.ID == source.Consumer) {
			remarks = append(remarks, pinnedNote(c)+" (!)")
		}
	}
	return strings.Join(remarks, "; ")
}

// pendingNote names the oldest pending frame and its consumer, if the frame is of a file or is stuck.
func pendingNote(g wire.Group, source wire.GroupSource) string {
	f := source.OldestPending
	if f == nil || (f.File == "" && source.PendingMS < stuckMS) {
		return ""
	}
	return fmt.Sprintf("oldest pending: %s at %s", cmp.Or(f.File, f.Frame), consumerName(g, f.Consumer))
}

// failureNote names the frame that has failed last, if its file or the reason is known.
func failureNote(source wire.GroupSource, last wire.GroupEvent) string {
	if source.Failed == 0 || (last.File == "" && last.Reason == "") {
		return ""
	}
	return command.JoinSet(": ", "last failed", cmp.Or(last.File, last.Frame), last.Reason)
}

func pinnedNote(c wire.GroupConsumer) string {
	return fmt.Sprintf("%s keeps %d MiB of shared memory", c.Client, c.PinnedBytes>>20)
}

func unreachableGroups(s *command.Session, list wire.GroupList) {
	for _, cluster := range slices.Sorted(maps.Keys(list.Unreachable)) {
		fmt.Fprintf(s.Cmd.ErrOrStderr(), "framedb: cluster %s is unreachable: %s\n", cluster, list.Unreachable[cluster])
	}
}

// backlog formats a number of frames and the age of the oldest.
func backlog(frames, ms int64) string {
	if frames == 0 {
		return "0"
	}
	return fmt.Sprintf("%d (%s)", frames, seconds(ms))
}

func seconds(ms int64) string {
	if ms < 10_000 {
		return fmt.Sprintf("%.2f s", float64(ms)/1000)
	}
	return (time.Duration(ms) * time.Millisecond).Round(time.Second).String()
}

func consumerCell(g wire.Group, id string) string {
	if g.Spread && len(g.Consumers) > 0 {
		return command.Plural(len(g.Consumers), "consumer")
	}
	return consumerName(g, id)
}

func consumerName(g wire.Group, id string) string {
	for _, c := range g.Consumers {
		if c.ID == id {
			return fmt.Sprintf("%s %s", c.Node, c.Client)
		}
	}
	return "none"
}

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
