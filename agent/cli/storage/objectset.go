package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/objectdir"
)

const (
	// allArguments tells runOnObjects that each argument may name objects.
	allArguments = -1
	// parallelMembers is how many members are listed at a time, so that dead ones share their timeout.
	parallelMembers = 16
)

func addLocalFlag(cmd *cobra.Command) {
	cmd.Flags().Bool("local", false, "use this node's member of a set that was created with --each-node")
}

// runOnObjects is like App.Run, for a command whose first count arguments may name objects. It applies --local to them.
func runOnObjects(a *command.App, count int, action command.Action) func(*cobra.Command, []string) error {
	return a.Run(func(ctx context.Context, s *command.Session, args []string) error {
		args = slices.Clone(args)
		names := args
		if count != allArguments {
			names = args[:count]
		}

		if isLocal, _ := s.Cmd.Flags().GetBool("local"); isLocal {
			if err := chooseMembers(ctx, s, names); err != nil {
				return err
			}
		}
		return explainSet(ctx, s, names, action(ctx, s, args))
	})
}

// chooseMembers replaces each set in names by this node's member. Other instances stay, as on one side of a copy.
func chooseMembers(ctx context.Context, s *command.Session, names []string) error {
	members := map[wire.FrameDBID]wire.FrameDBID{}
	var notASet error

	for i, arg := range names {
		n, err := objectdir.Parse(arg)
		if err != nil {
			continue // it is a local path, or the command refuses it
		}

		if members[n.ID] == "" {
			member, err := s.Client.LocalMember(ctx, n.ID)
			if err != nil && wire.AsError(err).Field == "local" {
				notASet = err
				continue
			} else if err != nil {
				return err
			}
			members[n.ID] = member
		}

		n.ID = members[n.ID]
		names[i] = n.String()
	}

	if len(members) == 0 {
		return notASet
	}
	return nil
}

// setBehind returns the set that id names, if err may be the refusal of such a name.
func setBehind(ctx context.Context, s *command.Session, id wire.FrameDBID, err error) (set wire.Set, isSet bool) {
	if err == nil || (wire.AsError(err).Field != "framedb_id" && !errors.Is(err, wire.ErrForbidden)) {
		return set, false
	}

	set, err = s.Client.SetMembers(ctx, id) // the caller reports its own error
	return set, err == nil && len(set.Members) > 0
}

// explainSet replaces the error for an unknown instance, if that is the prefix of the clusters of --each-node.
func explainSet(ctx context.Context, s *command.Session, names []string, err error) error {
	if !errors.Is(err, wire.ErrNotFound) {
		return err
	}

	for _, arg := range names {
		n, invalid := objectdir.Parse(arg)
		if invalid != nil {
			continue
		}
		if set, isSet := setBehind(ctx, s, n.ID, err); isSet {
			return wire.Errorf(wire.CodeNotFound, "%q has a member on each node: give --local for this node's, or name one, such as %s", n.ID, set.Members[0].ID)
		}
	}
	return err
}

// memberObject is an entry of a set's listing.
type memberObject struct {
	ID wire.FrameDBID `json:"framedb_id"`
	objects.Info
}

// memberListing is what one member has answered.
type memberListing struct {
	id   wire.FrameDBID
	list []objects.Info
	more bool
	err  error
}

// listSet prints the objects of the members that answer, and fails with the others.
func listSet(ctx context.Context, s *command.Session, set wire.Set, n objectdir.Name, limit int) error {
	listings := make([]*memberListing, len(set.Members))
	for i, member := range set.Members {
		listings[i] = &memberListing{id: member.ID}
	}
	each(ctx, parallelMembers, listings, func(ctx context.Context, l *memberListing) {
		l.list, l.more, l.err = listInstance(ctx, s, objectdir.Name{ID: l.id, Key: n.Key}, limit)
	})
	if err := ctx.Err(); err != nil {
		return err
	}

	all := []memberObject{}
	var failures []error
	var more bool
	for _, l := range listings {
		if l.err != nil {
			failures = append(failures, fmt.Errorf("the list lacks %s: %w", l.id, l.err))
		}
		for _, info := range l.list {
			all = append(all, memberObject{l.id, info})
		}
		more = more || l.more
	}
	if set.Hidden > 0 {
		failures = append(failures, wire.Errorf(wire.CodeForbidden,
			"the list lacks %s that the token does not allow: name a member, or give --local", command.Plural(set.Hidden, "member")))
	}

	failures = append(failures, checkWholeList(s, more || len(all) > limit))
	all = all[:min(len(all), limit)]
	return errors.Join(append(failures, s.Print(all, func() { setTable(s, all) }))...)
}

func setTable(s *command.Session, list []memberObject) {
	t := command.NewTable(s.Out, "ID", "KEY", "SIZE", "MODIFIED", "EXPIRES", "TYPE")
	for _, o := range list {
		t.Row(append([]any{o.ID}, objectCells(o.Info)...)...)
	}
	t.Flush()
}
