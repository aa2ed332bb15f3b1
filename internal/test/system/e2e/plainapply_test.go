//go:build e2e

package e2e

import (
	"fmt"
	"testing"
	"time"
)

// TestApplyJobRunsForEachChangeWithoutHooks gives the chart's Job to kubectl apply, which ignores Helm's hooks.
func TestApplyJobRunsForEachChangeWithoutHooks(t *testing.T) {
	const image, nextImage = "localhost/framedb:e2e", "localhost/framedb:next"
	changeImages(t, "tag", "--force", image, nextImage)
	t.Cleanup(func() {
		must(t, "-n", namespace, "delete", "jobs", "-l", "app=framedb-apply")
		must(t, "-n", namespace, "delete", "configmap", "framedb-apply")
	})

	for _, step := range []struct {
		name, image, group string
		before             string // commands of the manual
	}{
		{name: "the first file", image: image, group: "first"},
		{name: "another file", image: image, group: "second"},
		{name: "another image", image: nextImage, group: "second"},
		{name: "the first file again", image: image, group: "first", before: "kubectl -n framedb delete jobs -l app=framedb-apply"},
	} {
		t.Run(step.name, func(t *testing.T) {
			runInShell(t, step.before)

			values := fmt.Sprintf("{image: %q, apply: {file: {groups: [{group: %s, sources: [declared]}]}}}", step.image, step.group)
			objects := output(t, "helm", "template", "framedb", chart, "--namespace", namespace,
				"--values", file(t, values), "--show-only", "templates/apply.yaml")
			must(t, "apply", "-f", file(t, string(objects)))

			eventually(t, 2*time.Minute, "the Job creates the group", func() error {
				_, err := api("GET", "/v1/groups/"+step.group, "")
				return err
			})
			mustAPI(t, "DELETE", "/v1/groups/"+step.group, "") // so only a further run can bring it back
		})
	}
}
