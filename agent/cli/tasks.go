package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// groupByTask sorts the commands of the top-level help under headings. Cobra lists the others last.
func groupByTask(root *cobra.Command) {
	for _, task := range []struct{ title, commands string }{
		{"Bring frames in:", "camera ingest ingestion source"},
		{"Run models and stages on them:", "consume group job frame lease"},
		{"Keep video and files:", "recording bucket storage object backup"},
		{"See what happens:", "status doctor events demo"},
		{"Run a deployment:", "agent cluster node raft resolve export apply certs deploy"},
	} {
		root.AddGroup(&cobra.Group{ID: task.title, Title: task.title})
		for _, cmd := range root.Commands() {
			if slices.Contains(strings.Fields(task.commands), cmd.Name()) {
				cmd.GroupID = task.title
			}
		}
	}
}
