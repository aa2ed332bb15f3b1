package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
)

// bucketFlags are the flags that bucket create and update share.
type bucketFlags struct {
	storageFlags
	passwordFile string
}

func (fl *bucketFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&fl.size, "size", "", "limit the bytes of all objects, such as 500Gi, or none; the oldest recordings are deleted before it, and other puts fail at it")
	command.MarkSize(f, "size")
	f.StringVar(&fl.passwordFile, "password-file", "", "a file with the password of the database's user, - for stdin")
	fl.addShared(cmd)
}

// settings converts the flags into a request.
func (fl *bucketFlags) settings(cmd *cobra.Command) (wire.UpdateBucket, error) {
	shared, err := fl.update(cmd)
	if err != nil {
		return wire.UpdateBucket{}, err
	}

	u := wire.UpdateBucket{Size: shared.StorageSize, External: shared.External, Backup: shared.Backup, Copies: shared.Copies}
	if fl.passwordFile != "" {
		password, err := readPassword(cmd, fl.passwordFile)
		if err != nil {
			return u, err
		}
		u.Password = &password
	}
	return u, nil
}

func bucketCreate(a *command.App) *cobra.Command {
	var o bucketFlags
	var create wire.CreateBucket
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a bucket and wait until it is ready",
		Long: `Create a bucket. It keeps each object above 128 KiB as a file, and the names and
the smaller objects in a database. It may fill its disk unless it has a --size.

Without --node-tag and --node it goes to the agent's node. With --each-node, each
node of the tag gets a bucket NAME-NODE, and a recording into NAME goes to that of
its camera's node. If the agent's node has no tag, all nodes get one. Repeat the
command after you have added a node. With --copies 3, three nodes of the tag each
keep all objects, and the bucket survives the loss of one.

A new member of a set gets the set's size, backup schedule and external server. The tag
only chooses the node: a bucket stays there when the node's tags change.

The files of --store lie below PREFIX/NAME.IDENTITY/. After --keep-data or a lost
deployment, repeat the command with --identity to get such a bucket back. Never let two
deployments use one bucket.

If --wait expires, the creation continues and the exit code is 5.`,
		Example: "  framedb bucket create corpus --size 500Gi\n  framedb bucket create archive --node-tag site --each-node\n" +
			"  framedb bucket create corpus --node-tag site --copies 3\n" +
			"  framedb bucket create corpus --store ceph --external db1:4000,db2:4000,db3:4000 --password-file secret",
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			u, err := o.settings(s.Cmd)
			if err != nil {
				return err
			}

			create.Name, create.Size, create.External, create.Backup = wire.FrameDBID(args[0]), o.size, u.External, u.Backup
			create.Copies = u.Copies
			if u.Password != nil {
				create.Password = *u.Password
			}
			return createBucket(ctx, s, create, o.wait)
		}),
	}

	f := cmd.Flags()
	f.StringVar((*string)(&create.NodeTag), "node-tag", "", "put it on a node with this tag")
	f.StringVar((*string)(&create.Node), "node", "", "put it on this node")
	f.BoolVar(&create.EachNode, "each-node", false, "create NAME-NODE on each node of the tag that has none yet")
	f.StringVar(&create.Store, "store", "", "keep the files in this S3 store of the agents' configuration, instead of on a node")
	f.StringVar(&create.Identity, "identity", "", "create a bucket again on the external database and the files that it had")
	f.StringVar((*string)(&create.Engine), "engine", "", "on Kubernetes: mariadb in the agent's pod (default), or tidb, which needs TiDB Operator")
	o.add(cmd)
	command.Must(cmd.RegisterFlagCompletionFunc("node-tag", a.CompleteTags))
	return cmd
}

func createBucket(ctx context.Context, s *command.Session, create wire.CreateBucket, wait time.Duration) error {
	created, err := s.Client.CreateBucket(ctx, create, 0)
	if err != nil {
		return err
	}

	for _, node := range created.Skipped {
		fmt.Fprintf(s.Cmd.ErrOrStderr(), "skipping %s, which is down, draining, ephemeral or of the control plane\n", node)
	}
	for _, id := range created.Existing {
		fmt.Fprintf(s.Cmd.ErrOrStderr(), "%s exists already, and keeps its settings\n", id)
	}

	var fresh []wire.FrameDBID
	for _, b := range created.Buckets {
		if !slices.Contains(created.Existing, b.ID) {
			fresh = append(fresh, b.ID)
		}
	}

	err = printBuckets(ctx, s, "creating", create.Name, created.Buckets, wait)
	WarnOfFolders(ctx, s, fresh, true)
	if note := copiesNote(&created.Buckets[0]); note != "" {
		s.Note("%s", note)
	}
	noteStore(ctx, s, &created.Buckets[0])
	for i := range created.Buckets {
		if note := databaseNote(&created.Buckets[i]); note != "" {
			s.Note("%s", note)
		}
	}
	return err
}

// databaseNote returns "" unless a new bucket on a node is more than its one folder.
func databaseNote(b *wire.Bucket) string {
	isOutside := b.Layout().Kind == wire.FilesOnNode && b.External == nil && b.Status.Engine == wire.EngineMariaDB && !b.Status.InFolder
	if !isOutside || b.Status.Phase != wire.PhaseReady {
		return ""
	}

	return fmt.Sprintf("the database of %s stays in the data directory of node %s, because bodies_dir is on a network file system; "+
		"it holds the names and the small objects", b.ID, b.Bodies.Node)
}

// noteStore prints what `status` says about the store of a new bucket.
func noteStore(ctx context.Context, s *command.Session, b *wire.Bucket) {
	if b.Layout().Kind != wire.FilesInStore {
		return
	}

	all, _ := s.Client.Findings(ctx) // the bucket exists, with or without them
	for _, f := range all {
		if f.Check == findings.Stores && f.Storage == b.ID {
			s.Note("%s. %s", f.What, f.Remedy)
		}
	}
}

// printBuckets waits until the buckets of a name match their specs, and prints them.
func printBuckets(ctx context.Context, s *command.Session, verb string, name wire.FrameDBID, buckets []wire.Bucket, wait time.Duration) error {
	bar := s.Progress(verb + " " + string(name))
	deadline := time.Now().Add(wait)

	var err error
	for i := 0; i < len(buckets) && err == nil; i++ {
		row := &buckets[i].PersistentInstance
		*row, err = command.Await(ctx, s.Client, wire.TablePersistent, *row, command.StorageState, time.Until(deadline), func(p *wire.PersistentInstance) {
			bar.Set(i, len(buckets), command.JoinSet(": ", "buckets ready", p.Status.Reason))
		})
	}
	bar.Finish()
	if err != nil && !errors.Is(err, command.ErrNotYet) {
		return err
	}

	if measured, err := s.Client.BucketsNamed(ctx, name); err == nil {
		buckets = measured
	}
	return errors.Join(err, s.Print(buckets, func() { bucketTable(s, buckets) }))
}

func bucketUpdate(a *command.App) *cobra.Command {
	var o bucketFlags
	var rules []string
	cmd := &cobra.Command{
		Use:   "update NAME",
		Short: "Change the settings of a bucket",
		Long: `Change the settings of a bucket; omitted settings are unchanged. The name of a set
stands for all its members, each of which gets the whole --size.

--expire deletes the objects of a folder once they have reached an age since their last
put, also those that exist already. A new or shorter rule first counts them, and asks
for confirmation if stdin is a terminal. A copy, a move or a restore counts as a put.
Rules skip linked files, recordings, parts of uploads and the definitions of jobs. A job's
result goes only with its input. Rules pause without a leader, and while a clock is wrong.`,
		Example: "  framedb bucket update corpus --size 2Ti\n  framedb bucket update corpus --size none\n" +
			"  framedb bucket update inbox --expire raw/=7d --expire tmp/=1h\n" +
			"  framedb bucket update corpus --backup '0 3 * * *' --backup-target s3 --backup-keep 7",
		ValidArgsFunction: a.CompleteFrom(1, command.BucketNames, nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			u, err := o.settings(s.Cmd)
			if err != nil {
				return err
			}
			if u.Expire, err = parseRules(rules); err != nil {
				return command.Usage(s.Cmd, err)
			}
			if reflect.ValueOf(u).IsZero() {
				return command.Usagef(s.Cmd, "give at least one setting to change")
			}

			name := wire.FrameDBID(args[0])
			if u.External != nil {
				members, err := s.Client.BucketsNamed(ctx, name)
				if err != nil {
					return err
				}
				keepConnection(s.Cmd, u.External, &members[0].PersistentInstance)
			}
			if u.Expire != nil {
				if err := confirmRules(ctx, s, name, u.Expire); err != nil {
					return err
				}
			}

			buckets, err := s.Client.UpdateBucket(ctx, name, u, 0)
			if err != nil {
				return err
			}
			if u.Expire != nil {
				s.Note("the rules of %s: %s", name, cmp.Or(rulesLine(buckets[0].ExpiryRules()), "none"))
			}
			return printBuckets(ctx, s, "changing", name, buckets, o.wait)
		}),
	}

	o.add(cmd)
	cmd.Flags().BoolVar(&o.noBackup, "no-backup", false, "stop scheduled backups; existing ones are kept")
	cmd.Flags().StringArrayVar(&rules, "expire", nil,
		"a rule `FOLDER/=AGE`, such as raw/=7d; the folder * is the whole bucket, and the age never removes a rule; may be repeated")
	return cmd
}

func removeBuckets(ctx context.Context, s *command.Session, names []string) error {
	call := s.Client.RemoveBucket
	if command.KeepsData(s.Cmd) {
		call = s.Client.ForgetBucket
	}

	return command.RemoveAll(func(ctx context.Context, c *client.Client, name string, wait time.Duration) (command.RemoveOutput, error) {
		removed, err := call(ctx, wire.FrameDBID(name), wait)
		if errors.Is(err, wire.ErrTimeout) {
			if left, lookupErr := c.BucketsNamed(ctx, wire.FrameDBID(name)); lookupErr == nil {
				removed, err = left, nil // bucketRemoval reports them
			}
		}
		if err != nil {
			return command.RemoveOutput{}, err
		}

		if command.KeepsData(s.Cmd) {
			for _, b := range removed {
				s.Note("%s", keptNote(&b))
			}
		}
		return bucketRemoval(ctx, c, name, removed)
	})(ctx, s, names)
}

// keptNote says where the data of a bucket stays.
func keptNote(b *wire.Bucket) string {
	note := fmt.Sprintf("the files of %s stay %s, in the folder %[1]s.%[3]s", b.ID, placeOfBodies(&b.PersistentInstance), b.Bodies.Identity)
	switch {
	case b.External != nil || b.Layout().Kind == wire.FilesInStore:
		note += ", and an external database stays too"
	case !b.Status.InFolder:
		note += fmt.Sprintf(", and its database in the data directory, as storage/%s", b.ID)
	}

	if b.Layout().Kind != wire.FilesInStore {
		note += fmt.Sprintf("; framedb bucket adopt %s brings it back", b.ID)
	}
	return note
}

// bucketRemoval finds out how far a removal has come.
func bucketRemoval(ctx context.Context, c *client.Client, name string, removed []wire.Bucket) (out command.RemoveOutput, err error) {
	out = command.RemoveOutput{ID: wire.FrameDBID(name)}
	for i := 0; i < len(removed) && err == nil; i++ {
		left, lookupErr := c.PersistentInstance(ctx, removed[i].ID)
		out.State, err = command.RemovalState("storage", string(removed[i].ID), left.Status.Phase, lookupErr)
	}
	return out, err
}
