package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

func leaseCommand(a *app) *cobra.Command {
	cmd := group("lease", "Hold frame references that are released if their consumer dies",
		leaseTake(a), leaseRenew(a), leasePutBack(a), leaseRelease(a), leaseList(a))
	cmd.Long = `Hold frame references that are released if their consumer dies. The consumer
chooses the name LEASE. It finishes frames with put-back instead of frame decr,
renews the lease regularly, and releases it before it exits. If the lease expires,
its remaining references are released. Leases are optional.`
	return cmd
}

// leaseFlags select the cluster that holds a lease.
type leaseFlags struct{ place wire.LeasePlace }

func (fl *leaseFlags) add(a *app, cmd *cobra.Command) {
	cmd.Flags().StringVar((*string)(&fl.place.Cluster), "cluster", "", "the cluster that holds the lease")
	cmd.Flags().StringVar((*string)(&fl.place.Source), "source", "", "use the cluster that this source is mapped to")
	must(cmd.RegisterFlagCompletionFunc("cluster", a.completeClusters(-1)))
	must(cmd.RegisterFlagCompletionFunc("source", a.completeSources(nil)))
	addTagFlag(a, cmd, (*string)(&fl.place.NodeTag))
}

func (fl *leaseFlags) check(cmd *cobra.Command) error {
	if (fl.place.Cluster == "") == (fl.place.Source == "") {
		return usagef(cmd, "give either --cluster or --source")
	}
	return nil
}

func leaseTake(a *app) *cobra.Command {
	var tag string
	var in wire.TakeLease
	var by int64
	var ttl time.Duration
	cmd := &cobra.Command{
		Use:   "take LEASE SOURCE COUNTKEY...",
		Short: "Put frame references under a lease",
		Long: `Put frame references under a lease atomically. The lease expires after --ttl.
Without --add, claim only references that the writer counted for this consumer: all
claimed references are released when the lease ends.

If a frame does not exist, the others are held and the exit code is 3.`,
		Example: "  framedb lease take viewer-7 camera-001 'ref__camera-001?0?0__7' --ttl 30s",
		RunE: a.run(func(ctx context.Context, s *session, args []string) error {
			in.Source, in.NodeTag, in.TTL, in.Uses = wire.SourceID(args[1]), wire.NodeTag(tag), ttl.Milliseconds(), usesOf(args[2:], by)
			used, err := s.client.TakeLease(ctx, frames.LeaseID(args[0]), in)
			if err != nil {
				return err
			}
			return printUsed(s, used)
		}),
	}
	cmd.Flags().DurationVar(&ttl, "ttl", time.Minute, "time until the lease expires, 1s to 24h")
	cmd.Flags().Int64Var(&by, "by", 1, "references per frame")
	cmd.Flags().BoolVar(&in.Add, "add", false, "also increment the reference counts")
	addTagFlag(a, cmd, &tag)
	return cmd
}

func usesOf(keys []string, by int64) []wire.Use {
	uses := make([]wire.Use, len(keys))
	for i, key := range keys {
		uses[i] = wire.Use{Key: key, By: by}
	}
	return uses
}

func printUsed(s *session, used []wire.Used) error {
	err := s.print(notNil(used), func() {
		t := newTable(s.out, "COUNT KEY", "COUNT")
		for _, u := range used {
			count := fmt.Sprint(u.Count)
			if u.Missing {
				count = "missing"
			}
			t.row(u.Key, count)
		}
		t.flush()
	})
	if err != nil {
		return err
	}
	var missing []string
	for _, u := range used {
		if u.Missing {
			missing = append(missing, u.Key)
		}
	}
	return missingKeys(missing)
}

func leaseRenew(a *app) *cobra.Command {
	var o leaseFlags
	var ttl time.Duration
	cmd := &cobra.Command{
		Use:   "renew LEASE",
		Short: "Extend a lease",
		RunE: a.run(func(ctx context.Context, s *session, args []string) error {
			if err := o.check(s.cmd); err != nil {
				return err
			}
			in := wire.RenewLease{LeasePlace: o.place, TTL: ttl.Milliseconds()}
			if err := s.client.RenewLease(ctx, frames.LeaseID(args[0]), in); err != nil {
				return err
			}
			return s.print(in, func() { fmt.Fprintf(s.out, "%s expires in %s\n", args[0], ttl) })
		}),
	}
	cmd.Flags().DurationVar(&ttl, "ttl", time.Minute, "time until the lease expires, 1s to 24h")
	o.add(a, cmd)
	return cmd
}

func leasePutBack(a *app) *cobra.Command {
	var tag string
	var by int64
	var sizes []string
	cmd := &cobra.Command{
		Use:   "put-back LEASE SOURCE COUNTKEY...",
		Short: "Release some of a lease's references",
		Long: `Decrement the reference counts of frames, by at most what the lease holds of each.
Without --sizes, all known sizes of a frame are deleted at zero.

If the lease does not hold a frame, the others are decremented and the exit code is 3.`,
		Example: "  framedb lease put-back viewer-7 camera-001 'ref__camera-001?0?0__7'",
		RunE: a.run(func(ctx context.Context, s *session, args []string) error {
			in := wire.PutBack{LeasePlace: wire.LeasePlace{Source: wire.SourceID(args[1]), NodeTag: wire.NodeTag(tag)}}
			for _, key := range args[2:] {
				in.Decrements = append(in.Decrements, wire.Decrement{Key: key, By: by, Sizes: notNil(sizes)})
			}
			done, err := s.client.PutBack(ctx, frames.LeaseID(args[0]), in)
			if err != nil {
				return err
			}
			return printDecremented(s, done)
		}),
	}
	cmd.Flags().Int64Var(&by, "by", 1, "references per frame")
	cmd.Flags().StringSliceVar(&sizes, "sizes", nil, "the sizes to delete at zero (default: all that are known)")
	addTagFlag(a, cmd, &tag)
	return cmd
}

func leaseRelease(a *app) *cobra.Command {
	var o leaseFlags
	cmd := &cobra.Command{
		Use:   "release LEASE",
		Short: "Release all references of a lease",
		RunE: a.run(func(ctx context.Context, s *session, args []string) error {
			if err := o.check(s.cmd); err != nil {
				return err
			}
			released, err := s.client.ReleaseLease(ctx, frames.LeaseID(args[0]), o.place)
			return s.result(released, err, func() {
				fmt.Fprintf(s.out, "%s released references to %s; %s deleted\n", args[0], plural(int(released.Frames), "frame"), plural(int(released.Deleted), "key"))
			})
		}),
	}
	o.add(a, cmd)
	return cmd
}

func leaseList(a *app) *cobra.Command {
	var limit int
	cmd := &cobra.Command{
		Use:               "list CLUSTER",
		Aliases:           []string{"ls"},
		Short:             "List the leases of a cluster that hold references, in order of expiry",
		ValidArgsFunction: a.completeClusters(1),
		RunE: a.run(func(ctx context.Context, s *session, args []string) error {
			all, err := s.client.Leases(ctx, wire.ClusterName(args[0]), limit)
			return s.result(notNil(all), err, func() {
				t := newTable(s.out, "LEASE", "LEFT", "FRAMES")
				for _, l := range all {
					t.row(l.ID, millis(l.Left), l.Frames)
				}
				t.flush()
			})
		}),
	}
	cmd.Flags().IntVar(&limit, "limit", 100, "maximum number of leases, 1 to 1000")
	return cmd
}

func frameRetain(a *app) *cobra.Command {
	var tag string
	var by int64
	cmd := &cobra.Command{
		Use:   "retain SOURCE COUNTKEY...",
		Short: "Increment reference counts, for an additional consumer",
		Long: `Increment reference counts atomically, for an additional consumer. Only counts
above zero change.

If a frame does not exist, the others are retained and the exit code is 3.`,
		Example:           "  framedb frame retain camera-001 'ref__camera-001?0?0__7'",
		ValidArgsFunction: a.completeSources(nil),
		RunE: a.run(func(ctx context.Context, s *session, args []string) error {
			used, err := s.client.RetainFrames(ctx, wire.SourceID(args[0]), wire.RetainFrames{NodeTag: wire.NodeTag(tag), Uses: usesOf(args[1:], by)})
			if err != nil {
				return err
			}
			return printUsed(s, used)
		}),
	}
	cmd.Flags().Int64Var(&by, "by", 1, "how much to add")
	addTagFlag(a, cmd, &tag)
	return cmd
}

func clusterSweep(a *app) *cobra.Command {
	var in wire.SweepCluster
	cmd := &cobra.Command{
		Use:   "sweep NAME",
		Short: "Find and delete orphaned frame keys",
		Long: `Find orphaned frame keys: data without a count, counts without data, and frames at
zero or below. The cluster's owner also does this continuously. Keys that are still
orphaned two minutes later are deleted; --dry-run scans once and deletes nothing.`,
		ValidArgsFunction: a.completeClusters(1),
		RunE: a.run(func(ctx context.Context, s *session, args []string) error {
			swept, err := s.client.SweepCluster(ctx, wire.ClusterName(args[0]), in)
			return s.result(swept, err, func() {
				t := newTable(s.out, "LEFT OVER", "JUST SEEN", "FOR TWO MINUTES")
				for _, kind := range []string{"data", "count", "spent"} {
					t.row(kind, swept.Suspects[kind], swept.Found[kind])
				}
				t.flush()
				fmt.Fprintf(s.out, "%s scanned, %s deleted\n", plural(int(swept.Keys), "key"), plural(int(swept.Unlinked), "key"))
			})
		}),
	}
	cmd.Flags().BoolVar(&in.DryRun, "dry-run", false, "scan once and delete nothing")
	return cmd
}
