package cli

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
	// completionMax bounds how many sources or objects are offered.
	completionMax = 100
)

type completion = func(*cobra.Command, []string, string) ([]cobra.Completion, cobra.ShellCompDirective)

// nameLister fetches candidates for a completion. It may use prefix to fetch fewer.
type nameLister func(ctx context.Context, c *client.Client, prefix string) ([]string, error)

// completeFrom completes the first n arguments from list, or all arguments if n is negative.
// next, if not nil, completes the remaining arguments. If the agent fails, nothing is
// offered.
func (a *app) completeFrom(n int, list nameLister, next completion) completion {
	return func(cmd *cobra.Command, args []string, prefix string) ([]cobra.Completion, cobra.ShellCompDirective) {
		var names []string
		if n < 0 || len(args) < n {
			names = a.candidates(list, prefix)
		} else if next != nil {
			return next(cmd, args[n:], prefix)
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}

func (a *app) candidates(list nameLister, prefix string) []string {
	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(a.timeout, completionTimeout))
	defer cancel()
	cfg := a.config()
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

func (a *app) completeClusters(n int) completion { return a.completeFrom(n, clusterNames, nil) }
func (a *app) completeStorage(n int) completion  { return a.completeFrom(n, storageNames, nil) }
func (a *app) completeSources(next completion) completion {
	return a.completeFrom(1, sourceNames, next)
}

func (a *app) completeTags(_ *cobra.Command, _ []string, prefix string) ([]cobra.Completion, cobra.ShellCompDirective) {
	return a.candidates(tagNames, prefix), cobra.ShellCompDirectiveNoFileComp
}

// completeFiles lets the shell complete file names.
func completeFiles(*cobra.Command, []string, string) ([]cobra.Completion, cobra.ShellCompDirective) {
	return nil, cobra.ShellCompDirectiveDefault
}

func namesOf[T any, N ~string](all []T, name func(T) N) (names []string) {
	for _, v := range all {
		names = append(names, string(name(v)))
	}
	return names
}

func sourceNames(ctx context.Context, c *client.Client, prefix string) (names []string, _ error) {
	for s, err := range c.Sources(ctx, prefix) {
		if err != nil || len(names) == completionMax {
			return names, err
		}
		names = append(names, string(s.Source))
	}
	return names, nil
}

func tagNames(ctx context.Context, c *client.Client, _ string) (tags []string, _ error) {
	nodes, err := c.Nodes(ctx)
	for _, n := range nodes {
		for _, tag := range tagsOf(&n) {
			tags = append(tags, string(tag))
		}
	}
	return tags, err
}

func clusterNames(ctx context.Context, c *client.Client, _ string) ([]string, error) {
	all, err := c.Clusters(ctx)
	return namesOf(all, func(v wire.Cluster) wire.ClusterName { return v.Name }), err
}

func storageNames(ctx context.Context, c *client.Client, _ string) ([]string, error) {
	all, err := c.PersistentInstances(ctx)
	return namesOf(all, func(v wire.PersistentInstance) wire.FrameDBID { return v.ID }), err
}

// recordingTargets adds the sets of buckets to storageNames.
func recordingTargets(ctx context.Context, c *client.Client, _ string) (names []string, err error) {
	all, err := c.PersistentInstances(ctx)
	for _, p := range all {
		if b := p.Bodies; b != nil && b.Set != "" && !slices.Contains(names, string(b.Set)) {
			names = append(names, string(b.Set))
		}
		names = append(names, string(p.ID))
	}
	return names, err
}

func instanceNames(ctx context.Context, c *client.Client, _ string) ([]string, error) {
	all, err := c.Instances(ctx, client.InstanceQuery{})
	return namesOf(all, func(v wire.Resolved) wire.FrameDBID { return v.ID }), err
}

func nodeNames(ctx context.Context, c *client.Client, _ string) ([]string, error) {
	all, err := c.Nodes(ctx)
	return namesOf(all, func(v wire.Node) wire.NodeName { return v.Name }), err
}

func ingestionNames(ctx context.Context, c *client.Client, _ string) ([]string, error) {
	all, err := c.Ingestions(ctx)
	return namesOf(all, func(v wire.Ingestion) wire.SourceID { return v.Source }), err
}

func targetNames(ctx context.Context, c *client.Client, _ string) ([]string, error) {
	all, err := c.BackupTargets(ctx)
	return namesOf(all, func(v wire.BackupTarget) wire.BackupTargetName { return v.Name }), err
}
