// Command framedb is FrameDB's agent and its command line.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/redis/go-redis/v9/logging"

	"github.com/framedb/framedb/agent"
	"github.com/framedb/framedb/agent/cli"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	// go-redis would log every failed dial, but its callers already report those errors.
	logging.Disable()
	root := cli.NewRoot(agent.Version())
	agent.AddCommands(root)
	os.Exit(cli.Execute(ctx, root))
}
