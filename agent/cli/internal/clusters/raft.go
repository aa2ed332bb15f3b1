package clusters

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/internal/command"
	"github.com/framedb/framedb/client/wire"
)

func raftCommand(a *command.App) *cobra.Command {
	return command.Group("raft", "Inspect Raft, transfer leadership, recover a lost majority")
}

func showRaft(ctx context.Context, s *command.Session, _ []string) error {
	status, err := s.Client.Raft(ctx)
	return s.Result(status, err, func() { printRaft(s, &status) })
}

func printRaft(s *command.Session, st *wire.RaftStatus) {
	leader := "leader " + string(st.Leader)
	switch {
	case st.Leader == "":
		leader = NoLeader
	case st.Leader != st.Node:
		leader += fmt.Sprintf(", last contact %v ago", command.Millis(st.LastContact))
	}
	fmt.Fprintf(s.Out, "%s, term %d; answered by %s, index %d\n\n", leader, st.Term, st.Node, st.Index)
	t := command.NewTable(s.Out, "NODE", "RAFT ADDRESS", "RAFT", "STATE")
	for _, r := range st.Servers {
		t.Row(r.Name, r.Address, RaftRole(r.Leader, r.Voter), NodeState(r.Alive, false))
	}
	t.Flush()
}

func printLeader(s *command.Session, st *wire.RaftStatus) {
	fmt.Fprintf(s.Out, "%s leads, term %d\n", st.Leader, st.Term)
}

const NoLeader = "NO LEADER: nothing can be changed just now"
