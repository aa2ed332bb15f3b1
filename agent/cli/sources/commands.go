// Package sources has the commands for sources, their frames and leases, and their ingestion.
package sources

import (
	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
)

// AddCommands adds the commands of this subject to root.
func AddCommands(a *command.App, root *cobra.Command) {
	root.AddCommand(sourceCommand(a), frameCommand(a), leaseCommand(a), ingestionCommand(a),
		command.Group("ingest", "Show the agent's backlog", ingestStatusCommand(a)))

	type api = *client.Client
	a.AddSimpleCommands(root, []command.SimpleCommand{
		{Group: "ingestion", Use: "list", Aliases: "ls", Short: "List the sources that have ingestion settings", Run: command.ListAll(api.Ingestions, ingestionTable)},
		{Group: "ingestion", Use: "show SOURCE", Short: "Show the ingestion settings of a source",
			Complete: a.CompleteFrom(1, command.IngestionNames, nil), Run: command.ByName(api.Ingestion, command.OneRow(ingestionTable))},
		{Group: "ingestion", Use: "delete SOURCE", Aliases: "rm remove", Short: "Reset the ingestion settings of a source to the defaults",
			Complete: a.CompleteFrom(1, command.IngestionNames, nil), Run: WithUnstoredOfSource(command.ByName(api.DeleteIngestion, printReset))},

		{Group: "source", Use: "show SOURCE", Aliases: "info", Short: "Show the clusters that a source writes to, with their addresses",
			Complete: a.CompleteSources(nil), Run: command.ByName(api.Source, printRoutes)},
	})
}
