package cli

import (
	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client"
)

// addCameras adds the commands of this subject to root.
func addCameras(a *app, root *cobra.Command) {
	root.AddCommand(cameraCommand(a), sourceCommand(a), frameCommand(a), leaseCommand(a), ingestCommand(a),
		ingestionCommand(a), recordingCommand(a), consumeCommand(a), groupCommand(a))

	type api = *client.Client
	a.addSimpleCommands(root, []simpleCommand{
		{group: "camera", use: "list", aliases: "ls", short: "List the cameras with their nodes, states, rates and recordings", run: listAll(api.Cameras, cameraList)},
		{group: "camera", use: "remove SOURCE", aliases: "rm delete", short: "Stop a camera and unmap its source",
			long:     "What it has recorded stays until it expires. A source that a queue or a directory\nfeeds too stays mapped.",
			complete: a.completeFrom(1, cameraNames, nil), question: "Remove the camera of %s, with its URL and login?", run: withUnstoredOfSource(byName(api.RemoveCamera, printCameraRemoved))},

		{group: "group", use: "events", short: "List failed frames, consumers that died, and groups that ended", long: groupEventsHelp, run: groupEvents},
		{group: "group", use: "show NAME", aliases: "info", short: "Show the sources and settings of a named consumer group",
			complete: a.completeFrom(1, groupNames, nil), run: byName(api.Group, oneRow(groupRecords))},
		{group: "group", use: "remove NAME", aliases: "rm delete", short: "Remove a consumer group and release its frames",
			long:     "The group need not be permanent. Stop its consumers first.",
			complete: a.completeFrom(1, groupNames, nil), question: "Remove group %s with the frames that wait for it?", run: byName(api.RemoveGroup, printGroupRemoved)},

		{group: "ingestion", use: "list", aliases: "ls", short: "List the sources that have ingestion settings", run: listAll(api.Ingestions, ingestionTable)},
		{group: "ingestion", use: "show SOURCE", short: "Show the ingestion settings of a source",
			complete: a.completeFrom(1, ingestionNames, nil), run: byName(api.Ingestion, oneRow(ingestionTable))},
		{group: "ingestion", use: "delete SOURCE", aliases: "rm remove", short: "Reset the ingestion settings of a source to the defaults",
			complete: a.completeFrom(1, ingestionNames, nil), run: withUnstoredOfSource(byName(api.DeleteIngestion, printReset))},

		{group: "source", use: "show SOURCE", aliases: "info", short: "Show the clusters that a source writes to, with their addresses",
			complete: a.completeSources(nil), run: byName(api.Source, printRoutes)},
	})
}
