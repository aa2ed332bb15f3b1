package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/clusters"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/agent/cli/storage"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
)

// findingsOfAKind is how many similar findings the status screen shows.
const findingsOfAKind = 3

// statusReport is the stored status together with the agent's current findings.
type statusReport struct {
	wire.Status
	Findings []wire.Finding `json:"findings"`

	unfolded bool // every finding is printed
	isCheck  bool // only the exit code matters, so the sections are left out
	sections []func()
	drained  map[wire.NodeName]bool
}

func statusCommand(a *command.App) *cobra.Command {
	var check, all bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show an overview of the deployment and its problems",
		RunE: a.Run(func(ctx context.Context, s *command.Session, _ []string) (err error) {
			st := statusReport{unfolded: all, isCheck: check}
			if st.Status, err = s.Client.Status(ctx); err != nil {
				return err
			}
			if st.Findings, err = findings.Fetch(ctx, s.Client, &st.Status); err != nil {
				return err
			}
			st.Degraded = findings.Degraded(st.Findings)
			if err = showStatus(ctx, s, &st); err == nil && check && len(st.listed(false)) > 0 {
				return command.ErrDegraded
			}
			return err
		}),
	}
	cmd.Flags().BoolVar(&check, "check", false, "exit with code 6 when something is degraded")
	cmd.Flags().BoolVar(&all, "all", false, "print every finding, not only three of each kind")
	return cmd
}

func showStatus(ctx context.Context, s *command.Session, st *statusReport) error {
	if s.JSON() {
		return s.Print(st, nil)
	}
	addr, err := s.Client.Addr(ctx)
	if err != nil {
		return err
	}
	raft, err := s.Client.Raft(ctx)
	if err != nil {
		return err
	}
	st.drained = clusters.DrainedNodes(ctx, s.Client, &st.Status)
	st.markStale()
	if !st.isCheck {
		for _, fetch := range s.StatusSections {
			st.sections = append(st.sections, fetch(ctx, s, &st.Status))
		}
	}
	printStatus(s, st, raft.Term, addr, time.Now())
	return nil
}

// listed returns either the notices or the other findings.
func (st *statusReport) listed(notices bool) []wire.Finding {
	return slices.DeleteFunc(slices.Clone(st.Findings), func(f wire.Finding) bool { return f.Notice != notices })
}

// unavailable reports whether a node's agent is dead, unreachable or not ready.
func (st *statusReport) unavailable(node wire.NodeName) bool {
	return slices.ContainsFunc(st.Findings, func(f wire.Finding) bool { return f.Check == findings.Members && f.Node == node })
}

// markStale changes a stored phase from "ready" to "unknown" if the findings contradict
// it.
func (st *statusReport) markStale() {
	for i := range st.Clusters {
		c := &st.Clusters[i]
		fails := func(f wire.Finding) bool {
			return f.Check == findings.FrameDBs && f.Grade == wire.GradeWrong && f.Cluster == c.Name
		}
		switch {
		case c.Status.Phase != wire.PhaseReady:
		case st.unavailable(c.Status.Owner):
			c.Status.Phase, c.Status.Reason = findings.PhaseUnknown, findings.NoAnswer(c.Status.Owner)
		case st.Leader == "" || slices.ContainsFunc(st.Findings, fails):
			c.Status.Phase, c.Status.Reason = findings.PhaseUnknown, "see below"
		}
	}
	for i := range st.Storage {
		if p := &st.Storage[i].Status; st.unavailable(p.Owner) {
			storage.MarkStale(p)
		}
	}
}

func printStatus(s *command.Session, st *statusReport, term uint64, addr string, now time.Time) {
	fmt.Fprintf(s.Out, "FrameDB %s, %s driver, answered by %s at %s\n", st.Version, st.Driver, st.Node, addr)
	leader := "leader " + string(st.Leader)
	if st.Leader == "" {
		leader = clusters.NoLeader
	}
	fmt.Fprintf(s.Out, "up %s, %s, term %d, index %d\n\n", command.Age(now.Sub(st.StartedAt)), leader, term, st.Index)
	memberTable(s, st)
	if len(st.Clusters) > 0 {
		fmt.Fprintln(s.Out)
		clusters.ClusterTable(s, command.WorstFirst(st.Clusters, clusterUrgency))
		s.NoteMore(len(st.Clusters), "framedb cluster list")
		if len(st.SharedTags) > 0 {
			fmt.Fprintf(s.Out, "no <tag>.sock on %s, where several clusters are in use: programs connect by TCP or _<cluster>.sock\n", command.Join(st.SharedTags))
		}
	}
	storage.PrintStatus(s, st.Storage)
	for _, show := range st.sections {
		show()
	}
	fmt.Fprintf(s.Out, "\n%s, %s, %s, %s, %s\n", nodeCount(st.Members), command.Plural(len(st.Clusters), "cluster"), findings.CountInstances(st.Storage), command.Plural(st.Sources, "source"), command.Plural(st.Mappings, "mapping"))
	printFindings(s, st, "NOTICES", st.listed(true))
	if degraded := st.listed(false); len(degraded) > 0 {
		printFindings(s, st, "DEGRADED", causesFirst(degraded))
	} else {
		fmt.Fprintln(s.Out, "nothing is degraded")
	}
}

// causesFirst moves missing agents before the other findings, which they often cause.
func causesFirst(list []wire.Finding) []wire.Finding {
	var agents, others []wire.Finding
	for _, f := range list {
		if f.Check == findings.Members {
			agents = append(agents, f)
		} else {
			others = append(others, f)
		}
	}
	return append(agents, others...)
}

func printFindings(s *command.Session, st *statusReport, heading string, list []wire.Finding) {
	if len(list) > 0 {
		fmt.Fprintln(s.Out, heading)
	}

	for _, kind := range findings.ByKind(list, &st.Status) {
		for i, f := range kind {
			if i == findingsOfAKind && !st.unfolded {
				fmt.Fprintf(s.Out, s.Advice("  and %d more of this kind; see framedb status --all\n"), len(kind)-i)
				break
			}
			fmt.Fprintf(s.Out, "  %s\n    → %s\n", f.What, findings.Advice(&f))
		}
	}
}

func memberTable(s *command.Session, st *statusReport) {
	t := command.NewTable(s.Out, "NODE", "ADDRESS", "TAGS", "STATE", "RAFT", "OWNED", "VERSION")
	for _, m := range command.WorstFirst(st.Members, memberUrgency) {
		state := clusters.DrainState(m.Alive, m.Draining, st.drained[m.Name])
		if m.Alive && st.unavailable(m.Name) {
			state = "unavailable"
		}
		state += clusters.NodeMarks(m.Ephemeral, m.Cordoned, m.Deleted)
		version := m.Version
		if m.DataFormat > 0 {
			version += fmt.Sprintf(" (data format %d)", m.DataFormat)
		}
		t.Row(m.Name, m.Address, command.Join(m.Tags), state, clusters.RaftRole(m.Leader, m.Voter), m.Owned, version)
	}
	t.Flush()
	s.NoteMore(len(st.Members), "framedb node list")
}

// nodeCount summarizes members as in "5 nodes (4 alive, 3 voters)".
func nodeCount(members []wire.Member) string {
	alive, voters := 0, 0
	for _, m := range members {
		if m.Alive {
			alive++
		}
		if m.Voter {
			voters++
		}
	}
	return fmt.Sprintf("%s (%d alive, %s)", command.Plural(len(members), "node"), alive, command.Plural(voters, "voter"))
}

func clusterUrgency(c *wire.Cluster) int {
	return slices.Index([]wire.Phase{wire.PhaseReady, wire.PhaseRemoving, wire.PhaseCreating, findings.PhaseUnknown, wire.PhaseDegraded}, c.Status.Phase)
}

func memberUrgency(m *wire.Member) int {
	return slices.Index([]string{"reader", "voter", "leader", "draining", "dead"}, memberRole(m))
}

// memberRole returns a member's state if that is unusual, and its Raft role otherwise.
func memberRole(m *wire.Member) string {
	if state := clusters.NodeState(m.Alive, m.Draining); state != "alive" {
		return state
	}
	return clusters.RaftRole(m.Leader, m.Voter)
}
