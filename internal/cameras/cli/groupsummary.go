package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

// maxGroupRows is the number of rows above which group list prints a summary.
const maxGroupRows = 50

// groupTotals adds up the rows of a group on all clusters.
type groupTotals struct {
	clusters  map[wire.ClusterName]bool
	sources   map[wire.SourceID]bool
	consumers map[string]bool
	// remote counts the sources that are read on another node.
	remote int
	// sum has the sums of the counts, and the highest ages.
	sum wire.GroupSource
	// recent counts the frames that were acknowledged between the two listings.
	recent int64
	// troubles counts the sources that need attention, by reason.
	troubles map[string]int
	// pinning has a note for each consumer that keeps shared memory, by its ID.
	pinning map[string]string
}

func groupRows(list wire.GroupList) int {
	rows := len(list.Unread)
	for _, g := range list.Groups {
		rows += len(g.Sources)
	}
	return rows
}

// groupSummary is like groupTable, with one row for each group.
func groupSummary(s *command.Session, list, before wire.GroupList, elapsed time.Duration) {
	totals := totalsByGroup(list, before)

	t := command.NewTable(s.Out, "GROUP", "CLUSTERS", "SOURCES", "REMOTE", "CONSUMERS", "FPS", "LAG", "PENDING", "ACKED", "DROPPED", "FAILED", "LOST", "NOTES")
	for _, name := range slices.Sorted(maps.Keys(totals)) {
		g := totals[name]
		t.Row(name, len(g.clusters), len(g.sources), g.remote, len(g.consumers), frameRate(g.recent, elapsed),
			backlog(g.sum.Waiting, g.sum.LagMS), backlog(g.sum.Pending, g.sum.PendingMS),
			g.sum.Acknowledged, g.sum.Dropped, g.sum.Failed, g.sum.Lost, g.notes())
	}
	for _, r := range recordsWithoutSources(list) {
		t.Row(r.Name, 0, 0, 0, "-", "-", "-", "-", "-", "-", "-", "-", "waits for "+strings.Join(r.Sources, " "))
	}
	t.Flush()

	if len(list.Unread) > 0 {
		fmt.Fprintf(s.Out, "no group reads %s\n", command.Plural(len(list.Unread), "source"))
	}
	fmt.Fprintf(s.Out, "this sums up %d rows; see them with --all, and fewer with --cluster\n", groupRows(list))
	unreachableGroups(s, list)
}

// remoteReads prints a line for each group whose frames cross the network.
func remoteReads(s *command.Session, list wire.GroupList) {
	totals := totalsByGroup(list, list)
	for _, name := range slices.Sorted(maps.Keys(totals)) {
		if g := totals[name]; g.remote > 0 {
			fmt.Fprintf(s.Out, "%s reads %d of %s on another node\n", command.Printable(name), g.remote, command.Plural(len(g.sources), "source"))
		}
	}
}

func totalsByGroup(list, before wire.GroupList) map[string]*groupTotals {
	earlier, stages := sourcesByRow(before), stagesIn(list)
	totals := map[string]*groupTotals{}

	for _, g := range list.Groups {
		if len(g.Sources) == 0 {
			continue
		}

		name := summaryName(g)
		if totals[name] == nil {
			totals[name] = &groupTotals{
				clusters: map[wire.ClusterName]bool{}, sources: map[wire.SourceID]bool{}, consumers: map[string]bool{},
				troubles: map[string]int{}, pinning: map[string]string{},
			}
		}

		total := totals[name]
		total.clusters[g.Cluster] = true
		for _, c := range g.Consumers {
			total.consumers[c.ID] = true
			if c.PinnedBytes > 0 {
				total.pinning[c.ID] = pinnedNote(c)
			}
		}
		for _, now := range g.Sources {
			// A source whose cluster missed the first listing has no rate.
			previous, listed := earlier[groupRow{g.Name, g.Cluster, now.Source}]
			if !listed {
				previous = now
			}
			total.add(g, now, previous, stages)
		}
	}
	return totals
}

// summaryName gives one name to the groups of which there is one for each consumer or source.
func summaryName(g wire.Group) string {
	switch {
	case g.Name.Anonymous():
		return "(own)"
	case g.Name == recorded.Group(g.Sources[0].Source):
		return "(recordings)"
	}
	return string(g.Name)
}

func (t *groupTotals) add(g wire.Group, now, previous wire.GroupSource, stages stageSet) {
	t.sources[now.Source] = true
	if now.Remote {
		t.remote++
	}
	t.recent += max(0, now.Acknowledged-previous.Acknowledged)

	t.sum.Waiting += now.Waiting
	t.sum.Pending += now.Pending
	t.sum.Acknowledged += now.Acknowledged
	t.sum.Dropped += now.Dropped
	t.sum.Failed += now.Failed
	t.sum.Lost += now.Lost
	t.sum.LagMS = max(t.sum.LagMS, now.LagMS)
	t.sum.PendingMS = max(t.sum.PendingMS, now.PendingMS)

	for reason, applies := range map[string]bool{
		"dropping":                   now.Dropped > previous.Dropped && g.KeepLast > 1,
		"silent":                     now.NewestMS >= silentMS && !now.Ended && !stages.write(now.Source),
		"stuck":                      now.PendingMS >= stuckMS,
		"without a consumer":         len(g.Consumers) == 0 || (now.Consumer == "" && !g.Spread),
		"without the requested size": now.WithoutSize > 0,
	} {
		if applies {
			t.troubles[reason]++
		}
	}
}

func (t *groupTotals) notes() string {
	var notes []string
	for _, reason := range slices.Sorted(maps.Keys(t.troubles)) {
		notes = append(notes, fmt.Sprintf("%d %s", t.troubles[reason], reason))
	}
	notes = append(notes, slices.Sorted(maps.Values(t.pinning))...)

	return markIf(strings.Join(notes, ", "), len(notes) > 0)
}
