// Package cli has the commands for cameras, video files, consumer groups and recordings.
package cli

import (
	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/agent/cli/sources"
	"github.com/framedb/framedb/client"
)

// AddCommands adds the commands of this subject to root, which has those of package sources.
func AddCommands(a *command.App, root *cobra.Command) {
	root.AddCommand(cameraCommand(a), recordingCommand(a), consumeCommand(a), groupCommand(a), demoCommand(a))

	// The store's ingest only has the status. Sending files needs video, so this subject's command takes its place.
	ofStore, _, err := root.Find([]string{"ingest"})
	command.Must(err)
	ingest := ingestCommand(a)
	ingest.AddCommand(ofStore.Commands()...)
	root.RemoveCommand(ofStore)
	root.AddCommand(ingest)

	type api = *client.Client
	a.AddSimpleCommands(root, []command.SimpleCommand{
		{Group: "camera", Use: "list", Aliases: "ls", Short: "List the cameras with their nodes, states, rates and recordings", Run: command.ListAll(api.Cameras, cameraList)},
		{Group: "camera", Use: "remove SOURCE", Aliases: "rm delete", Short: "Stop a camera and unmap its source",
			Long:     "What it has recorded stays until it expires. A source that a queue or a directory\nfeeds too stays mapped.",
			Complete: a.CompleteFrom(1, cameraNames, nil), Question: "Remove the camera of %s, with its URL and login?", Run: sources.WithUnstoredOfSource(command.ByName(api.RemoveCamera, printCameraRemoved))},

		{Group: "group", Use: "events", Short: "List failed frames, consumers that died, and groups that ended", Long: groupEventsHelp, Run: groupEvents},
		{Group: "group", Use: "show NAME", Aliases: "info", Short: "Show the sources and settings of a named consumer group",
			Complete: a.CompleteFrom(1, groupNames, nil), Run: command.ByName(api.Group, command.OneRow(groupRecords))},
		{Group: "group", Use: "remove NAME", Aliases: "rm delete", Short: "Remove a consumer group and release its frames",
			Long:     "The group need not be permanent. Stop its consumers first.",
			Complete: a.CompleteFrom(1, groupNames, nil), Question: "Remove group %s with the frames that wait for it?", Run: command.ByName(api.RemoveGroup, printGroupRemoved)},
	})
}
