package links

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/hang"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// takeoverDelay is how long a link's node must have been down. A takeover costs a scan, which a restart should not.
	takeoverDelay = 10 * time.Second
	// mountCheckInterval is how often the other nodes ask a shared link's node whether it still has the mount.
	mountCheckInterval = 30 * time.Second
	// maxCompared is how many files, besides the witnesses, a node compares with its own mount.
	maxCompared = 48
)

// Raft changes the replicated state.
type Raft interface {
	Propose(context.Context, wire.RequestID, state.Command) (state.Result, error)
	CatchUp(context.Context) error
}

// TakeoverID is the request ID of each takeover of one version of a link. So Raft applies only the first of them.
func TakeoverID(bucket wire.FrameDBID, modifyIndex uint64) wire.RequestID {
	return wire.RequestID(fmt.Sprintf("link-takeover/%s/%d", bucket, modifyIndex))
}

// takeoverCause says why a node tries to take over a shared link.
type takeoverCause string

const (
	nodeRemoved  takeoverCause = "its node was removed"
	nodeDown     takeoverCause = "its node is down"
	nodeDraining takeoverCause = "its node is being drained"
	// mountLost is only a suspicion, until the link's node has confirmed it.
	mountLost takeoverCause = "its node has lost the mount"
)

// standby decides when this node tries to take over. Only the goroutine of Run uses it.
type standby struct {
	downSince map[wire.NodeName]time.Time
	// mountsCheckedAt is the latest look that was to ask the links' nodes.
	mountsCheckedAt time.Time
}

// observe begins a look.
func (s *standby) observe(view *state.View, alive map[wire.NodeName]bool, now time.Time) {
	downSince := map[wire.NodeName]time.Time{}
	for _, n := range view.Nodes() {
		if alive[n.Name] {
			continue
		}

		downSince[n.Name] = now
		if since, wasDown := s.downSince[n.Name]; wasDown {
			downSince[n.Name] = since
		}
	}
	s.downSince = downSince

	if now.Sub(s.mountsCheckedAt) >= mountCheckInterval {
		s.mountsCheckedAt = now
	}
}

// cause returns why the node self should take over from holder in the look that began at now, or "".
func (s *standby) cause(view *state.View, self, holder wire.NodeName, now time.Time) takeoverCause {
	own, isRegistered := view.Node(self)
	if !isRegistered {
		return ""
	}

	node, isKnown := view.Node(holder)
	downSince, isDown := s.downSince[holder]
	switch {
	case !isKnown:
		return nodeRemoved
	case isDown && now.Sub(downSince) >= takeoverDelay:
		return nodeDown
	case node.Draining && !own.Draining:
		return nodeDraining
	case !isDown && s.mountsCheckedAt.Equal(now):
		return mountLost
	}
	return ""
}

// takeOver makes this node the node of a shared link, if it has the mount. Otherwise it changes nothing.
//
// Errors: ErrUnavailable (this node lacks the mount), those of the bucket's database and of Raft.
func (l *link) takeOver(ctx context.Context, cause takeoverCause) error {
	if cause == mountLost && !l.failsThere(ctx) {
		return nil
	}

	limited, cancel := context.WithTimeout(ctx, lookTimeout)
	m, rows, err := l.recallSample(limited)
	cancel()
	if err != nil || (cause == mountLost && m.Problem == "") {
		return err
	}

	_, err = enterUnchecked(ctx, l, func(ctx context.Context, t tree, _ *hang.Watch) (struct{}, error) {
		return struct{}{}, l.checkSameMount(ctx, t.(*directory), m, rows)
	})
	if err != nil {
		return err
	}
	return l.proposeTakeover(ctx, cause)
}

// failsThere reports whether the link's node cannot even say that a file is missing.
func (l *link) failsThere(ctx context.Context) bool {
	_, err := l.statThere(ctx, objects.Key(l.Folder+"any"))
	return errors.Is(err, wire.ErrUnavailable)
}

// recallSample returns the link's memory, and the rows of its witnesses and of its first files.
func (l *link) recallSample(ctx context.Context) (m memory, rows []bodies.LinkedFile, err error) {
	if m, err = l.recall(ctx); err != nil {
		return m, nil, err
	}

	var keys []objects.Key
	for _, name := range m.Witnesses {
		keys = append(keys, objects.Key(l.Folder+name))
	}

	err = l.service.withTables(ctx, l.bucket, func(tables bodies.LinkTables) error {
		if rows, err = tables.Files(ctx, l.id(), l.Folder, "", maxCompared); err != nil || len(keys) == 0 {
			return err
		}

		witnesses, err := tables.FindFiles(ctx, l.id(), keys)
		rows = append(witnesses, rows...)
		return err
	})
	return m, rows, err
}

// checkSameMount needs a sign that a directory is the linked one. A scan of an empty mount point, or of
// a node's own files at that path, would replace the listing, and let a job succeed without the real files.
func (l *link) checkSameMount(ctx context.Context, d *directory, m memory, rows []bodies.LinkedFile) error {
	if err := l.checkRoot(ctx, d, m); err != nil {
		return err
	}

	isAsScanned := func(row bodies.LinkedFile) bool {
		f, err := d.stat(ctx, l.nameOf(row.Key))
		return err == nil && isSameRow(row, l.rowOf(f))
	}
	if slices.ContainsFunc(rows, isAsScanned) {
		return nil
	}

	// No file is known, or all have changed. The roots of any two local disks are alike, so they prove nothing.
	seen, err := d.describe()
	if err != nil {
		return err
	}
	if m.Grant != nil && m.Grant.isSameDirectory(seen) && (len(rows) == 0 || l.service.mounts.isRemote(d.real)) {
		return nil
	}
	if names, _ := d.top.Readdirnames(1); len(rows) == 0 && len(names) > 0 {
		return nil
	}
	return unavailable("%s on node %s has no file as node %s has scanned it", l.Origin, d.node, l.scanner)
}

func (l *link) proposeTakeover(ctx context.Context, cause takeoverCause) error {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()

	// The command repeats all settings, so those must be the latest.
	s := l.service
	if err := s.cfg.Raft.CatchUp(ctx); err != nil || !l.isCurrent() {
		return err
	}

	cmd := state.PutLink{Bucket: l.bucket, Spec: l.LinkSpec, GrantedBy: l.GrantedBy, HasDefaultExcludes: l.HasDefaultExcludes}
	cmd.Spec.Node = s.cfg.Node
	result, err := s.cfg.Raft.Propose(ctx, TakeoverID(l.bucket, l.ModifyIndex), cmd)
	if err != nil {
		s.cfg.Logger.Warn("a takeover of a shared link has failed, and will be repeated", "link", l.String(), "err", err)
		return err
	}

	s.awaitIndex(ctx, result.Index)
	if now := s.linkOf(l.bucket, objects.Key(l.Folder)); now != nil && now.isHere() {
		s.cfg.Logger.Info("took over a shared link", "link", l.String(), "from", l.Node, "cause", cause)
	}
	return nil
}

// abandonedFinding is for a shared link whose node has been removed.
func (l *link) abandonedFinding() wire.Finding {
	return wire.Finding{
		Grade: wire.GradeWrong, Check: findings.FrameDBs, Storage: l.bucket,
		What: fmt.Sprintf("the link %q is unavailable: node %s was removed, and no other node has taken it over", l, l.Node),
		Remedy: fmt.Sprintf("Mount %s on a node whose setting origins allows it. If the files have moved, link their new place.",
			l.Origin),
		Command: findings.MoveLinkCommand(&wire.LinkStatus{Bucket: l.bucket, Link: l.Link}),
	}
}
