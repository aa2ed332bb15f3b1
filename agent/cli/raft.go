package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client/wire"
)

func raftCommand(a *app) *cobra.Command {
	return group("raft", "Inspect Raft, transfer leadership, recover a lost majority")
}

func showRaft(ctx context.Context, s *session, _ []string) error {
	status, err := s.client.Raft(ctx)
	return s.result(status, err, func() { printRaft(s, &status) })
}

func printRaft(s *session, st *wire.RaftStatus) {
	leader := "leader " + string(st.Leader)
	switch {
	case st.Leader == "":
		leader = noLeader
	case st.Leader != st.Node:
		leader += fmt.Sprintf(", last contact %v ago", millis(st.LastContact))
	}
	fmt.Fprintf(s.out, "%s, term %d; answered by %s, index %d\n\n", leader, st.Term, st.Node, st.Index)
	t := newTable(s.out, "NODE", "RAFT ADDRESS", "RAFT", "STATE")
	for _, r := range st.Servers {
		t.row(r.Name, r.Address, raftRole(r.Leader, r.Voter), nodeState(r.Alive, false))
	}
	t.flush()
}

func printLeader(s *session, st *wire.RaftStatus) {
	fmt.Fprintf(s.out, "%s leads, term %d\n", st.Leader, st.Term)
}
