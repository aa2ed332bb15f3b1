package actors

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/actors/memory"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/lib/retry"
)

// tags records which cluster serves each tag of this node. Only that cluster may redirect
// the tag's socket. It is safe for concurrent use.
type tags struct {
	driver deploy.Driver

	mu      sync.Mutex
	serving map[wire.NodeTag]wire.ClusterName // guarded by mu
	// linked is the cluster to which each tag's socket leads now.
	linked map[wire.NodeTag]wire.ClusterName // guarded by mu
	// moving holds a lock for each tag's socket.
	moving map[wire.NodeTag]chan struct{} // guarded by mu
}

var _ memory.Tags = (*tags)(nil)

func newTags(driver deploy.Driver) *tags {
	return &tags{
		driver: driver, serving: map[wire.NodeTag]wire.ClusterName{},
		linked: map[wire.NodeTag]wire.ClusterName{}, moving: map[wire.NodeTag]chan struct{}{},
	}
}

// assign replaces the serving clusters. It returns the clusters that newly serve a tag,
// and the tags that no longer have a cluster.
func (t *tags) assign(chosen map[wire.NodeTag]wire.ClusterName) (begun []wire.ClusterName, bare []wire.NodeTag) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for tag := range t.serving {
		if _, ok := chosen[tag]; !ok {
			chosen[tag] = ""
		}
	}
	for _, tag := range slices.Sorted(maps.Keys(chosen)) {
		before, known := t.serving[tag]
		now := chosen[tag]
		switch {
		case known && before == now:
		case now == "":
			bare = append(bare, tag)
		default:
			begun = append(begun, now)
		}
		t.serving[tag] = now
	}
	return begun, bare
}

// Serves implements memory.Tags.
func (t *tags) Serves(tag wire.NodeTag, cluster wire.ClusterName) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	now, known := t.serving[tag]
	return known && now == cluster
}

// Point implements memory.Tags.
func (t *tags) Point(ctx context.Context, tag wire.NodeTag, cluster wire.ClusterName, member wire.FrameDBID) error {
	return t.moveIf(ctx, tag, member, func() bool { return t.Serves(tag, cluster) })
}

// withdraw removes a tag's socket if it leads to a cluster that no longer serves
// the tag.
func (t *tags) withdraw(ctx context.Context, tag wire.NodeTag) error {
	return t.moveIf(ctx, tag, "", func() bool {
		t.mu.Lock()
		defer t.mu.Unlock()
		return t.linked[tag] != "" && t.linked[tag] != t.serving[tag]
	})
}

// moveIf points the tag's socket at the member if due returns true. It calls due with the
// tag's lock held.
func (t *tags) moveIf(ctx context.Context, tag wire.NodeTag, member wire.FrameDBID, due func() bool) error {
	moving := t.lock(tag)
	select {
	case moving <- struct{}{}:
		defer func() { <-moving }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if !due() {
		return nil
	}
	if err := t.driver.ServeTag(ctx, tag, member); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.linked[tag], _, _ = member.SplitMember()
	return nil
}

func (t *tags) lock(tag wire.NodeTag) chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.moving[tag] == nil {
		t.moving[tag] = make(chan struct{}, 1)
	}
	return t.moving[tag]
}

// clearTag removes the socket of a tag that has no cluster. It retries until it succeeds,
// the tag gets a cluster or ctx ends.
func (a *Actors) clearTag(ctx context.Context, tag wire.NodeTag) {
	pause := retry.NewBackoff(500*time.Millisecond, 30*time.Second)
	for a.tags.Serves(tag, "") {
		err := a.tags.Point(ctx, tag, "", "")
		if err == nil || ctx.Err() != nil {
			return
		}
		a.log.Warn("the socket of a node tag could not be removed, will retry", "tag", tag, "err", err)
		if !pause.Sleep(ctx) {
			return
		}
	}
}

// tagSocketTimeout bounds how long routing messages wait for a tag's socket.
const tagSocketTimeout = 5 * time.Second

// syncTagSocket makes sure that the socket of the cluster's tag does not lead to a
// cluster that sources have just left. A writer that hears of its move reconnects
// at once, and would otherwise go on writing to the former cluster.
func (a *Actors) syncTagSocket(ctx context.Context, cluster wire.ClusterName) {
	view := a.cfg.Store.View()
	row, ok := view.Cluster(cluster)
	if !ok || len(view.ClustersOnTag(row.NodeTag)) == 1 {
		return
	}
	limited, cancel := context.WithTimeout(ctx, tagSocketTimeout)
	defer cancel()
	err := a.reconcile(limited)
	if err == nil {
		err = a.tags.withdraw(limited, row.NodeTag)
	}
	if err != nil && ctx.Err() == nil {
		a.log.Warn("publishing a routing change before the tag's socket is updated", "tag", row.NodeTag, "err", err)
	}
}
