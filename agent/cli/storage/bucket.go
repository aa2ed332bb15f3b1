package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
)

func bucketCommand(a *command.App) *cobra.Command {
	return command.Group("bucket", "Create, inspect and remove buckets, which keep objects on disk, and link existing files",
		bucketLink(a), bucketScan(a), bucketUnlink(a), bucketCreate(a), bucketUpdate(a), bucketMove(a), bucketAdopt(a), bucketCheck(a), bucketRepair(a))
}

func listBuckets(ctx context.Context, s *command.Session, _ []string) error {
	buckets, err := s.Client.Buckets(ctx)
	if err := s.Result(command.NotNil(buckets), err, func() { bucketTable(s, buckets) }); err != nil {
		return err
	}

	others, err := otherInstances(ctx, s.Client)
	if len(others) > 0 {
		s.Note("S3 and the object commands also serve %s; see framedb storage list and framedb cluster list", someNames(others))
	}
	return err
}

// otherInstances returns the names of the clusters, and of the persistent instances that are no buckets.
func otherInstances(ctx context.Context, c *client.Client) ([]string, error) {
	stored, err := c.PersistentInstances(ctx)
	if err != nil {
		return nil, err
	}
	stored = slices.DeleteFunc(stored, func(p wire.PersistentInstance) bool { return p.Layout().IsBucket() })

	clusters, err := command.ClusterNames(ctx, c, "")
	return append(command.NamesOf(stored, func(p wire.PersistentInstance) wire.FrameDBID { return p.ID }), clusters...), err
}

// explainUnknown replaces the error of a route for all persistent instances if no bucket has the name.
func explainUnknown(ctx context.Context, s *command.Session, name wire.FrameDBID, err error) error {
	if !errors.Is(err, wire.ErrNotFound) {
		return err
	}
	if _, unknown := s.Client.BucketsNamed(ctx, name); errors.Is(unknown, wire.ErrNotFound) {
		return unknown
	}
	return err
}

// someNames lists the first few names, and counts the rest.
func someNames(names []string) string {
	const shown = 5
	if len(names) <= shown {
		return command.JoinSet(", ", names...)
	}
	return fmt.Sprintf("%s and %d more", command.JoinSet(", ", names[:shown]...), len(names)-shown)
}

func bucketTable(s *command.Session, all []wire.Bucket) {
	t := command.NewTable(s.Out, "BUCKET", "BYTES", "SIZE", "WHERE", "COPIES", "STATE")
	for i := range all {
		b := &all[i]
		t.Row(b.ID, usedBytes(b), b.Bodies.Size, placeOfBodies(&b.PersistentInstance), knownCopies(b), s.Advice(bucketState(b)))
	}
	t.Flush()
	linkTable(s, all)
}

func bucketDetails(s *command.Session, all *[]wire.Bucket) {
	for i, b := range *all {
		if i > 0 {
			fmt.Fprintln(s.Out)
		}

		t := command.NewTable(s.Out)
		t.Row("Bucket", b.ID)
		t.Row("State", s.Advice(bucketState(&b)))
		t.Row("Bytes", usedBytes(&b))
		t.Row("Size", cmp.Or(b.Bodies.Size, "no limit"))
		t.Row("Where", placeOfBodies(&b.PersistentInstance))
		t.Row("Copies", knownCopies(&b))
		t.Row("Set", b.Bodies.Set)
		t.Row("Database", command.JoinSet(" ", string(b.Status.Engine), b.Status.Version))
		t.Row("Backup", backupLine(&b.PersistentInstance))
		t.Row("Expire", rulesLine(b.ExpiryRules()))
		t.Row("Owner", b.Status.Owner)
		t.Flush()

		if len(b.Members) > 0 {
			fmt.Fprintln(s.Out)
			printMembers(s, &b.PersistentInstance)
		}
	}
	linkTable(s, *all)
}

// usedBytes returns "" for a bucket that did not answer.
func usedBytes(b *wire.Bucket) string {
	if b.Bytes == nil {
		return ""
	}
	return command.FormatBytes(*b.Bytes)
}

func knownCopies(b *wire.Bucket) string {
	switch {
	case b.Copies == 0:
		return "unknown"
	case b.Copies > 1 && b.Status.Phase == findings.PhaseUnknown:
		return fmt.Sprintf("?/%d", b.Copies)
	case b.Copies > 1:
		return fmt.Sprintf("%d/%d", b.Status.CompleteCopies, b.Copies)
	}
	return fmt.Sprint(b.Copies)
}

func placeOfBodies(p *wire.PersistentInstance) string {
	switch p.Layout().Kind {
	case wire.FilesInStore:
		return "in store " + p.Bodies.Store
	case wire.FilesOnNode:
		return "on node " + string(p.Bodies.Node)
	}

	if len(p.Members) == 0 {
		return "on three nodes"
	}
	return "on nodes " + command.JoinSet(", ", command.NamesOf(p.Members, func(m wire.StorageMember) wire.NodeName { return m.Node })...)
}

// bucketState does not call a bucket ready that did not answer. Its owner may have died without a report.
func bucketState(b *wire.Bucket) string {
	if b.Status.Phase == wire.PhaseReady && b.Unreachable != "" {
		return "unreachable: " + b.Unreachable
	}
	state := command.JoinSet(": ", string(b.Status.Phase), b.Status.Reason)
	if move := b.Move; move != nil {
		state += fmt.Sprintf("; moving from %s to %s (%s)", move.From, move.To, command.JoinSet(": ", string(move.Stage), move.Reason))
	}
	return state
}

// copiesNote says what has only one copy in a new bucket or set. It returns "" if nothing has.
func copiesNote(b *wire.Bucket) string {
	switch {
	case b.Copies > 1 && b.Layout().Kind == wire.FilesInStore:
		return fmt.Sprintf("the names and the small objects of %s have three copies; the large objects have as many as the store keeps", b.ID)
	case b.Copies != 1:
		return ""
	case b.Layout().Kind == wire.FilesInStore:
		return fmt.Sprintf("the store keeps the large objects of %s, but the names and the small objects have one copy; "+
			"for three, use --copies 3", b.ID)
	case b.Bodies.Set != "":
		return fmt.Sprintf("each bucket of %s keeps one copy of its objects, on its node", b.Bodies.Set)
	}
	return fmt.Sprintf("%s keeps one copy of its objects, on node %s", b.ID, b.Bodies.Node)
}

// linkNames returns the links as BUCKET/FOLDER/.
func linkNames(ctx context.Context, c *client.Client, _ string) (names []string, _ error) {
	all, err := c.PersistentInstances(ctx)
	for _, p := range all {
		for _, link := range p.Links {
			names = append(names, string(p.ID)+"/"+link.Folder)
		}
	}
	return names, err
}
