package local

import (
	"log/slog"
	"net"
	"os"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/deploy/forward"
	"github.com/framedb/framedb/deploy/process"
)

// Forward is `framedb forward`, which the agent starts for each cluster
// that runs as processes.
func Forward() *cobra.Command {
	return &cobra.Command{
		Use:    process.ForwardCommand + " FILE ADDRESS",
		Short:  "Forward connections to the master of a cluster (started by the agent)",
		Hidden: true,
		Args:   cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			l, err := net.Listen("tcp", args[1])
			if err != nil {
				return err
			}
			return forward.Serve(cmd.Context(), l, args[0], slog.New(slog.NewTextHandler(os.Stderr, nil)))
		},
	}
}

// forwarderProgram returns the path of this program if it has the command Forward.
// Another program that embeds the agent runs no forwarders.
func forwarderProgram(root *cobra.Command) (string, error) {
	for _, cmd := range root.Commands() {
		if cmd.Name() == process.ForwardCommand {
			return os.Executable()
		}
	}
	return "", nil
}
