package cli

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/agent/cli/manifest"
	"github.com/framedb/framedb/agent/cli/storage"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/yamlfile"
)

func exportCommand(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use:   "export",
		Short: "Print the deployment's settings as a file for apply",
		Long: `Print the clusters, persistent instances, buckets, links, mappings, ingestions and
permanent groups as YAML. Frames, objects and passwords are not exported; the file names
other files that hold the passwords. Only root and the agent's user, on its socket, learn
which instances have a password of their own. For other callers, each instance names a file.`,
		Example: "  framedb export > framedb.yaml",
		RunE: a.Run(func(ctx context.Context, s *command.Session, _ []string) error {
			d, err := manifest.Observe(ctx, s.Client)
			if err != nil {
				return err
			}
			m, notes := d.Export()
			for _, note := range notes {
				s.Note("%s", note)
			}
			if s.JSON() {
				return s.Print(m, nil)
			}
			text, err := m.YAML()
			if err == nil {
				_, err = s.Out.Write(text)
			}
			return err
		}),
	}
}

// applyOptions are the flags of apply.
type applyOptions struct {
	file                      string
	dryRun, prune, deleteData bool
	wait                      time.Duration
}

// applyOutput is the output of apply.
type applyOutput struct {
	DryRun    bool              `json:"dry_run"`
	Changes   []manifest.Change `json:"changes"`
	Unchanged int               `json:"unchanged"`
}

func applyCommand(a *command.App) *cobra.Command {
	var o applyOptions
	cmd := &cobra.Command{
		Use:   "apply --file FILE",
		Short: "Make the deployment match a file",
		Long: `Create and update the clusters, persistent instances, buckets, links, mappings,
ingestions and permanent groups of a file like the one that export prints. Omitted settings
return to their defaults, except max_memory and passwords. A file with a bad entry changes
nothing. Neither does one that would delete frames, recordings, objects or backups, unless
you give --delete-data.

Removing a cluster, an instance or a group always needs --delete-data. These changes need it
if they would delete something, or if apply cannot count the data:

  group               keep_last, sources, node_tag
  mapping             history, cluster, its removal
  ingestion           retention, the removal of record
  cluster             max_memory, an eviction policy, the removal of backup
  bucket, instance    size, expire, storage_size, replicas.tikv, backup.keep

--prune removes links without that flag, and refuses a group that has consumers. It never
removes groups that are not permanent, or the tables of an external database.

A cluster has one member by default, and a majority as its quorum. max_memory: 0 means no
limit. The node and the node tag of a cluster cannot change. A new link without a node gets
the agent's node, and apply does not wait for its scan. Before apply places a new source, it
waits up to two minutes for the file's new clusters, even with --wait 0.

Names and Redis settings are text as you type them, so 010 and no need no quotes. In metadata
and parameters, write numbers, true, false and null as in JSON. Sizes and durations take
units, and anchors work. A file may have 256 MiB.

Without the permission to change cameras, --dry-run lists each camera that has a
camera_file as changed.

If --wait expires, the work continues and the exit code is 5.`,
		Example: "  framedb apply -f framedb.yaml --prune --dry-run\n  framedb apply -f framedb.yaml",
		RunE:    a.Run(func(ctx context.Context, s *command.Session, _ []string) error { return applyManifest(ctx, s, o) }),
	}
	f := cmd.Flags()
	f.StringVarP(&o.file, "file", "f", "", "the YAML or JSON file, - for stdin")
	f.BoolVar(&o.dryRun, "dry-run", false, "print the changes without making them")
	f.BoolVar(&o.prune, "prune", false, "remove what the file does not list")
	f.BoolVar(&o.deleteData, "delete-data", false, "allow changes that delete frames, recordings, objects or backups")
	f.DurationVar(&o.wait, "wait", command.DefaultWait, "how long to wait until changed clusters and instances are ready; 0 does not wait")
	return cmd
}

func applyManifest(ctx context.Context, s *command.Session, o applyOptions) error {
	plan, err := planManifest(ctx, s, o)
	if err != nil {
		return err
	}
	for _, note := range plan.Notes {
		s.Note("%s", note)
	}
	var losses, details []string
	for _, c := range plan.Changes {
		if c.DeletesData && !o.deleteData {
			losses, details = append(losses, fmt.Sprintf("%s %s", c.Kind, c.Name)), append(details, describeChange(c))
		}
	}
	switch {
	case o.dryRun:
		if len(losses) > 0 {
			s.Note("the changes that delete data need --delete-data")
		}
		storage.WarnOfFolders(ctx, s, newBuckets(plan.Changes), false)
		return printApplied(s, applyOutput{true, plan.Changes, plan.Unchanged})
	case len(losses) > 0:
		return wire.Errorf(wire.CodeConflict, "nothing was changed: the file would delete data of %s; correct it, or give --delete-data\n%s", strings.Join(losses, ", "), strings.Join(details, "\n"))
	}
	bar := s.Progress("applying")
	applied, err := plan.Apply(ctx, s.Client, func(done int) { bar.Set(done, len(plan.Changes), "changes") })
	bar.Finish()
	printed := printApplied(s, applyOutput{false, applied, plan.Unchanged})
	storage.WarnOfFolders(ctx, s, newBuckets(applied), true)
	if err != nil {
		return fmt.Errorf("%w\n%d of %d changes were made; apply the file again to make the rest", err, len(applied), len(plan.Changes))
	}
	return errors.Join(printed, awaitChanges(ctx, s, applied, o.wait))
}

// newBuckets returns the names of the buckets that the changes create.
func newBuckets(changes []manifest.Change) (names []wire.FrameDBID) {
	for _, c := range changes {
		if c.Kind == manifest.KindBucket && c.Action == manifest.Create {
			names = append(names, wire.FrameDBID(c.Name))
		}
	}
	return names
}

func planManifest(ctx context.Context, s *command.Session, o applyOptions) (*manifest.Plan, error) {
	if o.file == "" {
		return nil, command.Usagef(s.Cmd, "give --file FILE, or --file - for stdin")
	}
	text, err := command.ReadInput(s.Cmd.InOrStdin(), o.file, yamlfile.MaxSize+1)
	if err != nil {
		return nil, command.Usage(s.Cmd, err)
	}
	m, err := manifest.Read(text, filepath.Dir(o.file))
	if err != nil {
		return nil, command.Usagef(s.Cmd, "--file %s: %v", o.file, err)
	}
	d, err := manifest.Observe(ctx, s.Client)
	if err != nil {
		return nil, err
	}
	if err := m.CompareCameras(ctx, s.Client, d); err != nil {
		return nil, err
	}
	if err := m.CheckOrigins(ctx, s.Client, d); err != nil {
		return nil, err
	}
	plan, err := manifest.NewPlan(m, d, o.prune)
	if err != nil {
		return nil, fmt.Errorf("--file %s: %w", o.file, err)
	}
	return plan, plan.Measure(ctx, manifest.Data{Backups: s.Client.Backups, Objects: func(ctx context.Context, id wire.FrameDBID) (*objects.Store, error) {
		store, err := s.OpenObjects(ctx, id)
		return store.Store, err
	}})
}

// describeChange returns a change with a further line for each value and each loss.
func describeChange(c manifest.Change) string {
	lines := []string{c.String()}
	for _, v := range c.Values {
		lines = append(lines, command.Printable(v.String()))
	}
	for _, loss := range c.Losses {
		lines = append(lines, command.Printable(loss.String()))
	}
	return strings.Join(lines, "\n  ")
}

func printApplied(s *command.Session, a applyOutput) error {
	if a.Changes == nil {
		a.Changes = []manifest.Change{}
	}
	return s.Print(a, func() {
		for _, c := range a.Changes {
			fmt.Fprintln(s.Out, describeChange(c))
		}
		state := "made"
		if a.DryRun {
			state = "planned"
		}
		fmt.Fprintf(s.Out, "%s %s, %d unchanged\n", command.Plural(len(a.Changes), "change"), state, a.Unchanged)
	})
}

// awaitChanges waits until the created and updated clusters and instances match their specs.
func awaitChanges(ctx context.Context, s *command.Session, changes []manifest.Change, wait time.Duration) (err error) {
	end := time.Now().Add(wait)
	for _, c := range changes {
		switch {
		case wait <= 0 || c.Action == manifest.Remove:
		case c.Kind == manifest.KindCluster:
			var row wire.Cluster
			if row, err = s.Client.Cluster(ctx, wire.ClusterName(c.Name)); err == nil {
				_, err = command.Await(ctx, s.Client, wire.TableClusters, row, command.ClusterState, time.Until(end), func(*wire.Cluster) {})
			}
		case c.Kind == manifest.KindStorage, c.Kind == manifest.KindBucket:
			var row wire.PersistentInstance
			if row, err = s.Client.PersistentInstance(ctx, wire.FrameDBID(c.Name)); err == nil {
				_, err = command.Await(ctx, s.Client, wire.TablePersistent, row, command.StorageState, time.Until(end), func(*wire.PersistentInstance) {})
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}
