package command

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

const (
	// completionTimeout is short, because it is better to suggest nothing than to hang the
	// shell. --timeout overrides it.
	completionTimeout = time.Second
	// CompletionMax bounds how many sources or objects are offered.
	CompletionMax = 100
)

type Completion = func(*cobra.Command, []string, string) ([]cobra.Completion, cobra.ShellCompDirective)

// NameLister fetches candidates for a completion. It may use prefix to fetch fewer.
type NameLister func(ctx context.Context, c *client.Client, prefix string) ([]string, error)

// CompleteFrom completes the first n arguments from list, or all arguments if n is negative.
// next, if not nil, completes the remaining arguments. If the agent fails, nothing is
// offered.
func (a *App) CompleteFrom(n int, list NameLister, next Completion) Completion {
	return func(cmd *cobra.Command, args []string, prefix string) ([]cobra.Completion, cobra.ShellCompDirective) {
		var names []string
		if n < 0 || len(args) < n {
			names = a.Candidates(list, prefix)
		} else if next != nil {
			return next(cmd, args[n:], prefix)
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}

func (a *App) Candidates(list NameLister, prefix string) []string {
	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(a.Timeout, completionTimeout))
	defer cancel()
	cfg := a.Config()
	cfg.RetryFor = -1
	c, err := client.New(cfg)
	if err != nil {
		return nil
	}
	defer c.Close()
	names, err := list(ctx, c, prefix)
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) })
}

func (a *App) CompleteClusters(n int) Completion { return a.CompleteFrom(n, ClusterNames, nil) }
func (a *App) CompleteStorage(n int) Completion  { return a.CompleteFrom(n, storageNames, nil) }
func (a *App) CompleteSources(next Completion) Completion {
	return a.CompleteFrom(1, SourceNames, next)
}

func (a *App) CompleteTags(_ *cobra.Command, _ []string, prefix string) ([]cobra.Completion, cobra.ShellCompDirective) {
	return a.Candidates(tagNames, prefix), cobra.ShellCompDirectiveNoFileComp
}

// CompleteFiles lets the shell complete file names.
func CompleteFiles(*cobra.Command, []string, string) ([]cobra.Completion, cobra.ShellCompDirective) {
	return nil, cobra.ShellCompDirectiveDefault
}

func NamesOf[T any, N ~string](all []T, name func(T) N) (names []string) {
	for _, v := range all {
		names = append(names, string(name(v)))
	}
	return names
}

func SourceNames(ctx context.Context, c *client.Client, prefix string) (names []string, _ error) {
	for s, err := range c.Sources(ctx, prefix) {
		if err != nil || len(names) == CompletionMax {
			return names, err
		}
		names = append(names, string(s.Source))
	}
	return names, nil
}

func tagNames(ctx context.Context, c *client.Client, _ string) (tags []string, _ error) {
	nodes, err := c.Nodes(ctx)
	for _, n := range nodes {
		for _, tag := range TagsOf(&n) {
			tags = append(tags, string(tag))
		}
	}
	return tags, err
}

func ClusterNames(ctx context.Context, c *client.Client, _ string) ([]string, error) {
	all, err := c.Clusters(ctx)
	return NamesOf(all, func(v wire.Cluster) wire.ClusterName { return v.Name }), err
}

func storageNames(ctx context.Context, c *client.Client, _ string) ([]string, error) {
	all, err := c.PersistentInstances(ctx)
	return NamesOf(all, func(v wire.PersistentInstance) wire.FrameDBID { return v.ID }), err
}

// RecordingTargets adds the sets of buckets to storageNames.
func RecordingTargets(ctx context.Context, c *client.Client, _ string) (names []string, err error) {
	all, err := c.PersistentInstances(ctx)
	for _, p := range all {
		if b := p.Bodies; b != nil && b.Set != "" && !slices.Contains(names, string(b.Set)) {
			names = append(names, string(b.Set))
		}
		names = append(names, string(p.ID))
	}
	return names, err
}

func InstanceNames(ctx context.Context, c *client.Client, _ string) ([]string, error) {
	all, err := c.Instances(ctx, client.InstanceQuery{})
	return NamesOf(all, func(v wire.Resolved) wire.FrameDBID { return v.ID }), err
}

func NodeNames(ctx context.Context, c *client.Client, _ string) ([]string, error) {
	all, err := c.Nodes(ctx)
	return NamesOf(all, func(v wire.Node) wire.NodeName { return v.Name }), err
}

func IngestionNames(ctx context.Context, c *client.Client, _ string) ([]string, error) {
	all, err := c.Ingestions(ctx)
	return NamesOf(all, func(v wire.Ingestion) wire.SourceID { return v.Source }), err
}

func TargetNames(ctx context.Context, c *client.Client, _ string) ([]string, error) {
	all, err := c.BackupTargets(ctx)
	return NamesOf(all, func(v wire.BackupTarget) wire.BackupTargetName { return v.Name }), err
}

// BucketNames returns the names of buckets and sets.
func BucketNames(ctx context.Context, c *client.Client, _ string) (names []string, _ error) {
	all, err := c.PersistentInstances(ctx)
	for _, p := range all {
		if p.Bodies != nil {
			names = append(names, string(p.ID), string(cmp.Or(p.Bodies.Set, p.ID)))
		}
	}

	slices.Sort(names)
	return slices.Compact(names), err
}

// TagsOf returns the configured tags and the label.
func TagsOf(n *wire.Node) []wire.NodeTag {
	if n.Label == "" || slices.Contains(n.Tags, n.Label) {
		return n.Tags
	}
	return append(slices.Clone(n.Tags), n.Label)
}
