// Command framedb is FrameDB's agent and its command line.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/redis/go-redis/v9/logging"
	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent"
	"github.com/framedb/framedb/agent/cli"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	// go-redis would log every failed dial, but its callers already report those errors.
	logging.Disable()
	os.Exit(cli.Execute(ctx, newRoot()))
}

func newRoot() *cobra.Command {
	root := cli.NewRoot(agent.Version())
	root.AddCommand(agent.Command(), agent.ForwardCommand(), agent.DoctorCommand(), agent.CertsCommand(), agent.DeployCommand())
	if raft, _, err := root.Find([]string{"raft"}); err == nil {
		raft.AddCommand(agent.RecoverCommand())
	}
	return root
}
