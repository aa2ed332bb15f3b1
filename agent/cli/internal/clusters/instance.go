package clusters

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/internal/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

func instanceCommand() *cobra.Command {
	return command.Group("instance", "List the FrameDB IDs of cluster members, buckets and databases")
}

// listInstances has the signature of a client method, for ListAll.
func listInstances(c *client.Client, ctx context.Context) ([]wire.Resolved, error) {
	return c.Instances(ctx, client.InstanceQuery{})
}
