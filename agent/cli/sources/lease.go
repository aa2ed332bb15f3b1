package sources

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

func leaseCommand(a *command.App) *cobra.Command {
	cmd := command.Group("lease", "Hold frame references that are released if their consumer dies",
		leaseTake(a), leaseRenew(a), leasePutBack(a), leaseRelease(a), leaseList(a))
	cmd.Long = `Hold frame references that are released if their consumer dies. The consumer
chooses the name LEASE. It finishes frames with put-back instead of frame decr,
renews the lease regularly, and releases it before it exits. If the lease expires,
its remaining references are released. Leases are optional.`
	return cmd
}

// leaseFlags select the cluster that holds a lease.
type leaseFlags struct{ place wire.LeasePlace }

func (fl *leaseFlags) add(a *command.App, cmd *cobra.Command) {
	cmd.Flags().StringVar((*string)(&fl.place.Cluster), "cluster", "", "the cluster that holds the lease")
	cmd.Flags().StringVar((*string)(&fl.place.Source), "source", "", "use the cluster that this source is mapped to")
	command.Must(cmd.RegisterFlagCompletionFunc("cluster", a.CompleteClusters(-1)))
	command.Must(cmd.RegisterFlagCompletionFunc("source", a.CompleteSources(nil)))
	addTagFlag(a, cmd, (*string)(&fl.place.NodeTag))
}

func (fl *leaseFlags) check(cmd *cobra.Command) error {
	if (fl.place.Cluster == "") == (fl.place.Source == "") {
		return command.Usagef(cmd, "give either --cluster or --source")
	}
	return nil
}

func leaseTake(a *command.App) *cobra.Command {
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
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			in.Source, in.NodeTag, in.TTL, in.Uses = wire.SourceID(args[1]), wire.NodeTag(tag), ttl.Milliseconds(), usesOf(args[2:], by)
			used, err := s.Client.TakeLease(ctx, frames.LeaseID(args[0]), in)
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

func printUsed(s *command.Session, used []wire.Used) error {
	err := s.Print(command.NotNil(used), func() {
		t := command.NewTable(s.Out, "COUNT KEY", "COUNT")
		for _, u := range used {
			count := fmt.Sprint(u.Count)
			if u.Missing {
				count = "missing"
			}
			t.Row(u.Key, count)
		}
		t.Flush()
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

func leaseRenew(a *command.App) *cobra.Command {
	var o leaseFlags
	var ttl time.Duration
	cmd := &cobra.Command{
		Use:   "renew LEASE",
		Short: "Extend a lease",
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			if err := o.check(s.Cmd); err != nil {
				return err
			}
			in := wire.RenewLease{LeasePlace: o.place, TTL: ttl.Milliseconds()}
			if err := s.Client.RenewLease(ctx, frames.LeaseID(args[0]), in); err != nil {
				return err
			}
			return s.Print(in, func() { fmt.Fprintf(s.Out, "%s expires in %s\n", args[0], ttl) })
		}),
	}
	cmd.Flags().DurationVar(&ttl, "ttl", time.Minute, "time until the lease expires, 1s to 24h")
	o.add(a, cmd)
	return cmd
}

func leasePutBack(a *command.App) *cobra.Command {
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
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			in := wire.PutBack{LeasePlace: wire.LeasePlace{Source: wire.SourceID(args[1]), NodeTag: wire.NodeTag(tag)}}
			for _, key := range args[2:] {
				in.Decrements = append(in.Decrements, wire.Decrement{Key: key, By: by, Sizes: command.NotNil(sizes)})
			}
			done, err := s.Client.PutBack(ctx, frames.LeaseID(args[0]), in)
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

func leaseRelease(a *command.App) *cobra.Command {
	var o leaseFlags
	cmd := &cobra.Command{
		Use:   "release LEASE",
		Short: "Release all references of a lease",
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			if err := o.check(s.Cmd); err != nil {
				return err
			}
			released, err := s.Client.ReleaseLease(ctx, frames.LeaseID(args[0]), o.place)
			return s.Result(released, err, func() {
				fmt.Fprintf(s.Out, "%s released references to %s; %s deleted\n", args[0], command.Plural(int(released.Frames), "frame"), command.Plural(int(released.Deleted), "key"))
			})
		}),
	}
	o.add(a, cmd)
	return cmd
}

func leaseList(a *command.App) *cobra.Command {
	var limit int
	cmd := &cobra.Command{
		Use:               "list CLUSTER",
		Aliases:           []string{"ls"},
		Short:             "List the leases of a cluster that hold references, in order of expiry",
		ValidArgsFunction: a.CompleteClusters(1),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			all, err := s.Client.Leases(ctx, wire.ClusterName(args[0]), limit)
			return s.Result(command.NotNil(all), err, func() {
				t := command.NewTable(s.Out, "LEASE", "LEFT", "FRAMES")
				for _, l := range all {
					t.Row(l.ID, command.Millis(l.Left), l.Frames)
				}
				t.Flush()
			})
		}),
	}
	cmd.Flags().IntVar(&limit, "limit", 100, "maximum number of leases, 1 to 1000")
	return cmd
}

func frameRetain(a *command.App) *cobra.Command {
	var tag string
	var by int64
	cmd := &cobra.Command{
		Use:   "retain SOURCE COUNTKEY...",
		Short: "Increment reference counts, for an additional consumer",
		Long: `Increment reference counts atomically, for an additional consumer. Only counts
above zero change.

If a frame does not exist, the others are retained and the exit code is 3.`,
		Example:           "  framedb frame retain camera-001 'ref__camera-001?0?0__7'",
		ValidArgsFunction: a.CompleteSources(nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			used, err := s.Client.RetainFrames(ctx, wire.SourceID(args[0]), wire.RetainFrames{NodeTag: wire.NodeTag(tag), Uses: usesOf(args[1:], by)})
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
