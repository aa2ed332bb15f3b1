package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// groupByTask sorts the commands of the top-level help under headings. What a newcomer needs comes
// first. Cobra would list a command without a heading last.
func groupByTask(root *cobra.Command) {
	root.InitDefaultHelpCmd()

	for _, task := range []struct{ title, commands string }{
		{"Process and store files:", "bucket object job"},
		{"Process and record cameras:", "camera consume group recording ingest"},
		{"See what happens:", "open status doctor events demo"},
		{"Run a deployment:", "agent backup cluster node raft export apply certs deploy"},
		{"About this program:", "help completion version"},
		{"Lower-level commands:", "source storage frame lease ingestion resolve"},
	} {
		root.AddGroup(&cobra.Group{ID: task.title, Title: task.title})
		for _, cmd := range root.Commands() {
			if slices.Contains(strings.Fields(task.commands), cmd.Name()) {
				cmd.GroupID = task.title
			}
		}
	}
}
