package activity

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/persistent/recorded"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// silentAfter is how long a source may send nothing before it is reported.
	silentAfter = 30 * time.Second
	// behindAfter is how long a frame may wait for a group before the group is reported.
	behindAfter = 10 * time.Second
	// stuckAfter is how long a consumer may hold a frame before the consumer is reported. No
	// model or encoder takes that long.
	stuckAfter = time.Minute
	// missedWindow is how long a group is reported after it has missed a frame.
	missedWindow = 10 * time.Minute
	// fullPercent is the percentage of its memory limit at which a cluster is reported as full.
	fullPercent = 90
)

// Findings returns the problems of a cluster's master, sources and groups. Ages refer to the time of
// the sample, because it does not show the frames that came or went since.
func (s *Sample) Findings(v *state.View, cluster *wire.Cluster, alive map[wire.NodeName]bool) []wire.Finding {
	name := cluster.Name
	if s.Err != nil {
		if phase := cluster.Status.Phase; phase == wire.PhaseCreating || phase == wire.PhaseRemoving {
			return nil
		}
		reason := wire.AsError(s.Err).Message
		return []wire.Finding{{Grade: wire.GradeWrong, Check: findings.FrameDBs, Cluster: name, What: fmt.Sprintf("cluster %s does not answer: %s", name, reason),
			Remedy: cmp.Or(findings.RedisRemedy(reason), silentClusterRemedy(cluster, alive)), Command: "framedb cluster info " + string(name)}}
	}
	var list []wire.Finding
	evicts := strings.HasPrefix(cluster.MaxMemoryPolicy, "allkeys-") // such a cluster is normally full
	if s.Limit > 0 && s.Used*100 >= s.Limit*fullPercent && !evicts {
		list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.Memory, Cluster: name, What: fmt.Sprintf("cluster %s is %d %% full", name, s.Used*100/s.Limit),
			Remedy:  "Frames are refused when it is full. Start more consumers for groups that are behind, or raise the limit.",
			Command: fmt.Sprintf("framedb cluster update %s --max-memory %dMiB", name, (max(s.Used, s.Limit)*3/2+1<<20-1)>>20)})
	}
	for _, end := range s.ends {
		list = append(list, stuckConsumers(DescribeGroup(cluster, end, s.groups[end.Group], s.at))...)
		list = append(list, missedFrames(name, end.Group, s.groups[end.Group], s.at)...)
	}
	return slices.Concat(list, s.silentSources(v, name, alive, s.at), s.groupFindings(name, s.at), skippedSources(v, name))
}

// skippedSources reports each stage that cannot read some of the cluster's sources.
func skippedSources(v *state.View, cluster wire.ClusterName) (list []wire.Finding) {
	for _, g := range v.Groups() {
		skipped := slices.DeleteFunc(slices.Sorted(maps.Keys(g.Skipped)), func(source wire.SourceID) bool {
			return !slices.ContainsFunc(v.MappingsOf(source), func(m *wire.Mapping) bool { return m.Cluster == cluster })
		})
		if len(skipped) > 0 {
			list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.Groups, Cluster: cluster, Group: g.Name, Source: skipped[0], Sources: len(skipped),
				What:   fmt.Sprintf("the stage %s skips %s, such as %s", g.Name, findings.Count(len(skipped), "source"), skipped[0]),
				Remedy: "It does so because " + g.Skipped[skipped[0]] + ".", Command: "framedb group list -o json"})
		}
	}
	return list
}

// IsShortOfMemory reports whether three quarters of the cluster's memory are in use. Large frames
// may be refused from then on.
func (s *Sample) IsShortOfMemory() bool { return s.Err == nil && s.Limit > 0 && s.Used >= s.Limit/4*3 }

// BlameUploads adds the findings about a cluster's unfinished uploads to its others. They become
// the remedy for a full cluster.
func BlameUploads(list, uploads []wire.Finding) []wire.Finding {
	for i := range list {
		if f := &list[i]; f.Check == findings.Memory && len(uploads) > 0 {
			f.Remedy, f.Command = "Frames are refused when it is full. Abort the S3 uploads whose clients have ended, or raise the limit.", uploads[0].Command
		}
	}
	return append(list, uploads...)
}

// silentClusterRemedy promises no failover to a cluster that is bound to a dead node.
func silentClusterRemedy(c *wire.Cluster, alive map[wire.NodeName]bool) string {
	if c.Node != "" && !alive[c.Node] {
		return findings.StartNode(c.Node)
	}
	return cmp.Or(findings.WaitRemedy(c.Status.Reason), "Wait for a failover. If it does not come, look at the cluster's members.")
}

// stuckConsumers reports each consumer once, even if it holds frames of many sources.
func stuckConsumers(g wire.Group) (list []wire.Finding) {
	for _, c := range g.Consumers {
		i := slices.IndexFunc(g.Sources, func(s wire.GroupSource) bool { return s.Consumer == c.ID && s.PendingMS >= stuckAfter.Milliseconds() })
		if i < 0 {
			continue
		}
		s := g.Sources[i]
		list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.Groups, Cluster: g.Cluster, Group: g.Name, Source: s.Source, Age: s.PendingMS,
			What: fmt.Sprintf("consumer %q on %s of group %s has held %s of %s for %s",
				c.Client, c.Node, g.Name, findings.Count(int(s.Pending), "frame"), s.Source, rounded(time.Duration(s.PendingMS)*time.Millisecond)),
			Remedy: "Stop the program if it hangs. The other consumers of the group then get its frames.", Command: "framedb group list"})
	}
	return list
}

// missedFrames reports a group that has recently missed frames. Drops are what a group with
// keep_last 1 asks for, and only a notice for other groups. A recorder reports its own, because
// users can change neither its consumers nor its keep_last.
func missedFrames(cluster wire.ClusterName, name wire.GroupName, g groupstore.GroupState, now time.Time) (list []wire.Finding) {
	var skipped, dropped []groupstore.GroupSource
	for _, s := range g.Sources {
		if now.Sub(s.Skipped) < missedWindow {
			skipped = append(skipped, s)
		} else if now.Sub(s.Reported) < missedWindow && s.Dropped > 0 && g.KeepLast > 1 && name != recorded.Group(s.Source) {
			dropped = append(dropped, s)
		}
	}
	finding := func(sources []groupstore.GroupSource, verb, totals, remedy string) wire.Finding {
		subject := "source " + string(sources[0].Source)
		if len(sources) > 1 {
			subject += " and " + findings.Count(len(sources)-1, "other")
		}
		return wire.Finding{Grade: wire.GradeWarning, Check: findings.Groups, Cluster: cluster, Group: name, Source: sources[0].Source, Sources: len(sources),
			What: fmt.Sprintf("group %s has %s frames of %s in the last %s (so far: %s)", name, verb, subject, rounded(missedWindow), totals), Remedy: remedy, Command: "framedb group list"}
	}
	if len(skipped) > 0 {
		var failed, lost, withoutSize int64
		for _, s := range skipped {
			failed, lost, withoutSize = failed+s.Failed, lost+s.Lost, withoutSize+s.WithoutSize
		}
		list = append(list, finding(skipped, "skipped", fmt.Sprintf("%d failed, %d lost, %d without the size", failed, lost, withoutSize),
			"For failed frames, read the consumer's log and framedb group events. Lost frames were deleted or overwritten, or had invalid fields: check the writer. A local source also loses its frames when its agent restarts. Frames without the size need another size in the consumer."))
	}
	if len(dropped) > 0 {
		var n int64
		for _, s := range dropped {
			n += s.Dropped
		}
		f := finding(dropped, "dropped", fmt.Sprint(n), moreConsumers(g)+", or raise its keep_last and the cluster's memory.")
		f.Notice = true
		list = append(list, f)
	}
	return list
}

// moreConsumers advises a slow group. Without spread, each source goes to one consumer.
func moreConsumers(g groupstore.GroupState) string {
	if !g.Spread && len(g.Consumers) >= len(g.Sources) {
		return "Each of its sources has a consumer, so more consumers help only with spread, which gives each only some frames of a source. Use that"
	}
	return "Start more consumers for it"
}

// eachSource is the maximum number of silent sources that are reported individually. If
// there are more, they share one finding.
const eachSource = 5

// isStranded reports whether a source's frames come from a camera whose node is gone, which has a
// finding of its own.
func isStranded(v *state.View, m *wire.Mapping, alive map[wire.NodeName]bool) bool {
	origin := m.Source
	if m.Stage != nil {
		origin = m.Stage.Origin
	}

	row, found := v.Ingestion(origin)
	if !found {
		return false
	}

	node := v.CameraNode(row)
	return node != "" && !alive[node]
}

func (s *Sample) silentSources(v *state.View, cluster wire.ClusterName, alive map[wire.NodeName]bool, now time.Time) []wire.Finding {
	var list, stages []wire.Finding
	for _, m := range v.MappingsTo(cluster) {
		if row, found := v.Ingestion(m.Source); found && row.Record != nil && row.Record.Only {
			continue // its camera is not decoded
		}
		newest, found := s.Sources[m.Source]
		if age := now.Sub(newest.Stored); found && !newest.Stored.IsZero() && age > silentAfter && !s.Runs.Ended(m.Source, newest.Stored) && !isStranded(v, m, alive) {
			if m.Stage != nil {
				stages = s.addStoppedStage(stages, m, age)
				continue
			}
			list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.Sources, Notice: true, Source: m.Source, Cluster: cluster, Age: age.Milliseconds(),
				What:    fmt.Sprintf("source %s has sent nothing for %s", m.Source, rounded(age)),
				Remedy:  fmt.Sprintf("Look at the camera, its network and the program that writes its frames. Cluster %s answers.", cluster),
				Command: "framedb source show " + string(m.Source)})
		}
	}
	if len(list) <= eachSource {
		return append(stages, list...)
	}
	latest := slices.MinFunc(list, func(a, b wire.Finding) int { return cmp.Compare(a.Age, b.Age) })
	return append(stages, wire.Finding{Grade: wire.GradeWrong, Check: findings.Sources, Notice: true, Cluster: cluster, Age: latest.Age, Sources: len(list),
		What:    fmt.Sprintf("%d sources of cluster %s have sent nothing for %s or more", len(list), cluster, rounded(time.Duration(latest.Age)*time.Millisecond)),
		Remedy:  fmt.Sprintf("Look at what they have in common, such as a switch or a program. Cluster %s answers.", cluster),
		Command: "framedb source list"})
}

// addStoppedStage reports the stage of a silent source if it has no consumer, once for all its sources.
// A stage that runs may have nothing to forward. If it hangs or its camera is silent, other findings say so.
func (s *Sample) addStoppedStage(list []wire.Finding, m *wire.Mapping, age time.Duration) []wire.Finding {
	name := m.Stage.Group
	if len(s.groups[name].Consumers) > 0 || slices.ContainsFunc(list, func(f wire.Finding) bool { return f.Group == name }) {
		return list
	}

	return append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.Groups, Notice: true, Group: name, Source: m.Source, Cluster: m.Cluster,
		What:   fmt.Sprintf("the stage %s has no consumer, and has forwarded nothing to %s for %s", name, m.Source, rounded(age)),
		Remedy: "Start its program again.", Command: "framedb group list"})
}

// groupFindings reports each lagging group with the source on which it lags most.
func (s *Sample) groupFindings(cluster wire.ClusterName, now time.Time) []wire.Finding {
	var list []wire.Finding
	for _, end := range s.ends {
		g := s.groups[end.Group]
		f := wire.Finding{Grade: wire.GradeWarning, Check: findings.Groups, Group: end.Group, Cluster: cluster, Command: "framedb group list"}
		for _, s := range g.Sources {
			age := now.Sub(s.Oldest)
			if s.Waiting == 0 || s.Oldest.IsZero() || age < behindAfter {
				continue
			}
			f.Sources++
			if age.Milliseconds() > f.Age {
				f.Age, f.Source = age.Milliseconds(), s.Source
			}
		}
		if f.Sources == 0 {
			continue
		}
		subject := "source " + string(f.Source)
		if f.Sources > 1 {
			subject = fmt.Sprintf("%d sources", f.Sources)
		}
		if len(g.Consumers) == 0 {
			f.What = fmt.Sprintf("group %s has no consumer, and frames of %s wait for it", end.Group, subject)
			f.Remedy = fmt.Sprintf("Start its program again. Without a consumer the group ends in %s.", rounded(end.In))
			if g.Permanent {
				f.Remedy = fmt.Sprintf("Start its program again, or remove the permanent group: framedb group remove %s", end.Group)
			}
		} else {
			f.Notice = true
			f.What = fmt.Sprintf("group %s is %s behind %s", end.Group, rounded(time.Duration(f.Age)*time.Millisecond), subject)
			f.Remedy = moreConsumers(g) + ", or lower its keep_last."
		}
		if end.Group == recorded.Group(f.Source) {
			f.Remedy, f.Command = "The group records the source. Check the free space on the agents' disks, and in the instance that stores the recording.", "framedb doctor"
		}
		list = append(list, f)
	}
	return list
}

// rounded formats d in a single unit, such as "41 s" or "3 h".
func rounded(d time.Duration) string {
	switch {
	case d < 100*time.Second:
		return fmt.Sprintf("%d s", int(d.Seconds()))
	case d < 90*time.Minute:
		return fmt.Sprintf("%d min", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", int(d.Hours()))
	}
	return fmt.Sprintf("%d days", int(d.Hours()/24))
}
