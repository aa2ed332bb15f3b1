package state

import (
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// The rules of this file concern only adoptions.

// AdoptBucket makes a bucket of a folder on the node that Spec names, and makes that node its owner.
// It replaces a bucket with the same name and identity. What refers to that name stays as it is.
//
// Result: wire.PersistentInstance. Errors: those of CreateStorage; ErrConflict (the bucket has changed
// since Replaces was read, or the node cannot own it).
type AdoptBucket struct {
	ID   wire.FrameDBID   `json:"framedb_id"`
	Spec wire.StorageSpec `json:"spec"`
	// Links keep their create indexes, by which the bucket's database knows them.
	Links    []wire.Link   `json:"links,omitempty"`
	Password string        `json:"password,omitempty"`
	Adoption wire.Adoption `json:"adoption"`
	// Replaces is the create index of the bucket that is taken over, or 0 if there is none.
	Replaces uint64 `json:"replaces,omitempty"`
}

// Type implements Command.
func (AdoptBucket) Type() CommandType { return "bucket.adopt" }

func (c AdoptBucket) apply(t *tx) (any, error) {
	if err := c.check(t); err != nil {
		return nil, err
	}

	former, exists := t.Persistent(c.ID)
	if !exists {
		created, err := CreateStorage{ID: c.ID, Spec: c.Spec, Password: c.Password}.apply(t)
		if err != nil {
			return nil, err
		}
		former = created.(*wire.PersistentInstance)
	}

	if copies, hadCopies := t.Copies(c.ID); hadCopies {
		t.remove(tableCopies, copies)
	}

	node := c.Spec.Bodies.Node
	if owner := former.Status.Owner; owner != "" && owner != node {
		t.insert(tableLeftovers, &Leftover{Item: Item{Storage: c.ID}, Node: owner, Epoch: former.Status.OwnerEpoch})
	}

	// The new epoch keeps a report of the former owner from replacing this status.
	row := &wire.PersistentInstance{
		ID: c.ID, StorageSpec: t.withRulesOfSet(c.ID, c.Spec), Generation: former.Generation, CreateIndex: t.index,
		Links: t.adoptedLinks(c.Links),
		Status: wire.StorageStatus{
			Phase: wire.PhaseCreating, Adoption: c.Adoption, Owner: node, OwnerEpoch: former.Status.OwnerEpoch + 1,
			LastBackup: former.Status.LastBackup, LastBackupAt: former.Status.LastBackupAt,
		},
	}
	t.putStorage(row)
	t.insert(tableSecrets, &Secret{ID: c.ID, Password: c.Password})
	return row, nil
}

func (c AdoptBucket) check(t *tx) error {
	if err := c.Spec.Validate(); err != nil {
		return err
	}
	if c.Spec.Layout().Kind != wire.FilesOnNode || c.Adoption == "" {
		return wire.Errorf(wire.CodeInvalidArgument, "only a bucket on a node can be adopted")
	}
	if err := t.mayOwn(c.Spec.Bodies.Node, owned{tag: c.Spec.NodeTag, phase: new(wire.PhaseCreating)}); err != nil {
		return wire.InField("node", err)
	}
	if err := t.checkAdoptedLinks(c.Links); err != nil {
		return err
	}

	former, exists := t.Persistent(c.ID)
	if !exists && c.Replaces == 0 {
		return nil // CreateStorage checks the rest
	}

	isSame := exists && former.CreateIndex == c.Replaces && former.Bodies != nil && former.Bodies.Identity == c.Spec.Bodies.Identity
	if !isSame || former.Status.Phase == wire.PhaseRemoving {
		return wire.Errorf(wire.CodeConflict, "bucket %q was created, adopted or removed meanwhile: look at framedb bucket list, and try again", c.ID)
	}
	if err := t.checkSetNames(c.ID, &c.Spec); err != nil {
		return err
	}
	return checkBucketAccess(&c.Spec, &c.Password)
}

// checkAdoptedLinks applies the rules of PutLink, because the links may come from a file.
func (t *tx) checkAdoptedLinks(links []wire.Link) error {
	var accepted wire.PersistentInstance
	for _, link := range links {
		if err := link.Validate(); err != nil {
			return err
		}
		if err := checkOtherLinks(&accepted, link.Folder); err != nil {
			return err
		}
		if err := t.checkNotWatched(&link.LinkSpec); err != nil {
			return err
		}
		accepted.Links = append(accepted.Links, link)
	}
	return nil
}

// adoptedLinks marks the links as changed, so that each is scanned again.
func (t *tx) adoptedLinks(links []wire.Link) []wire.Link {
	links = slices.Clone(links)
	for i := range links {
		links[i].ModifyIndex = t.index
	}

	slices.SortFunc(links, func(a, b wire.Link) int { return strings.Compare(a.Folder, b.Folder) })
	return links
}

// newLinkIndex returns the create index of a new link. An adopted link has one from another log,
// which may equal this entry's.
func (t *tx) newLinkIndex(others []wire.Link) uint64 {
	index := t.index
	for slices.ContainsFunc(others, func(l wire.Link) bool { return l.CreateIndex == index }) {
		index++
	}
	return index
}
