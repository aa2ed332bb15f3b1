package local

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore"
)

// Recover is `framedb raft recover`. It is here and not with the rest of
// the command line because it works on the data directory, without an agent.
func Recover() *cobra.Command {
	var voters, readers []string
	var lost bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Rewrite a stopped agent's Raft membership after losing most voters",
		Long: `Rewrite the Raft members and their addresses in a stopped agent's data directory.
Use it when the agents cannot recover by themselves: most voters are permanently
lost, or all addresses changed and gossip cannot find the new ones. It is not
needed for a dead minority, a single changed address or a wiped node.

Stop all agents, run it with the same list on each node that is on the list, and
start them. It may be repeated. Copy the data directories first. Run it as the
agent's user. Without --lost, list the former voters with --voter and the other
agents with --reader. The leader promotes readers if it needs more voters.
Pass --lost also if a voter runs on an older copy of its directory.

All agents take over the data of the first leader, and changes that it lacks are
lost. The command prints each node's last entry. To keep the most, make the node
with the highest term, and then the highest entry, the only voter (with --lost).

If lost agents return with their old data directories, they accept no changes and
framedb doctor reports them. Restart them with empty directories.`,
		Example: `  framedb raft recover --voter node-1=10.0.0.1:5001 --voter node-2=10.0.0.2:5001 --voter node-3=10.0.0.3:5001
  framedb raft recover --voter node-2=10.0.0.2:5001 --lost   # node-1 and node-3 do not come back`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := config.Load(cmd.Flags(), os.Environ())
			if err != nil {
				return err
			}
			if cfg.DataDir == "" { // a dev configuration has no default
				return wire.InField("data_dir", wire.Errorf(wire.CodeMissingField, "give --data-dir"))
			}
			servers, err := parseServers(voters, readers)
			if err != nil {
				return err
			}
			if err := datadir.CheckOwner(cfg.DataDir, os.Geteuid()); err != nil {
				return err
			}
			done, err := raftstore.Recover(raftstore.RecoverConfig{
				Dir: filepath.Join(cfg.DataDir, datadir.RaftDir), Servers: servers, Lost: lost, Logger: config.NewLogger(cfg, os.Stderr),
			})
			if err != nil {
				return err
			}
			printRecovery(cmd.OutOrStdout(), &done)
			return nil
		},
	}
	f := cmd.Flags()
	f.String("config", "", "configuration file of the agent, YAML (FRAMEDB_CONFIG)")
	f.String("data-dir", "", "the agent's data directory (FRAMEDB_DATA_DIR)")
	f.StringSliceVar(&voters, "voter", nil, "a voter and its Raft address, as NODE=HOST:PORT; repeatable")
	f.StringSliceVar(&readers, "reader", nil, "a non-voter and its Raft address, as NODE=HOST:PORT; repeatable")
	f.BoolVar(&lost, "lost", false, "confirm that all unlisted voters are permanently lost")
	return cmd
}

func parseServers(voters, readers []string) ([]wire.RaftServer, error) {
	var all []wire.RaftServer
	for i, s := range append(voters[:len(voters):len(voters)], readers...) {
		flag := "voter"
		if i >= len(voters) {
			flag = "reader"
		}
		name, addr, found := strings.Cut(s, "=")
		err := wire.NodeName(name).Validate()
		if !found {
			err = wire.Errorf(wire.CodeInvalidArgument, "%q names no address: give NODE=HOST:PORT", s)
		}
		if err == nil {
			err = config.CheckHostPort(addr)
		}
		if err != nil {
			return nil, wire.InField(flag, err)
		}
		all = append(all, wire.RaftServer{Name: wire.NodeName(name), Address: addr, Voter: flag == "voter"})
	}
	if len(voters) == 0 {
		return nil, wire.InField("voter", wire.Errorf(wire.CodeMissingField, "is required: give --voter NODE=HOST:PORT for each voter"))
	}
	return all, nil
}

func printRecovery(out io.Writer, r *raftstore.Recovery) {
	fmt.Fprintf(out, "%s: its last entry is %d of term %d\n", r.Node, r.Index, r.Term)
	fmt.Fprintf(out, "  before: %s\n  now:    %s\n", serverList(r.Before), serverList(r.After))
	fmt.Fprintf(out, "  cluster %s, which must be the same on all listed nodes\n", r.Cluster)
	fmt.Fprintln(out, "Run this command on the other listed nodes before you start any agent.")
}

func serverList(servers []wire.RaftServer) string {
	var all []string
	for _, s := range servers {
		role := "reads"
		if s.Voter {
			role = "votes"
		}
		all = append(all, fmt.Sprintf("%s at %s %s", s.Name, s.Address, role))
	}
	return strings.Join(all, ", ")
}
