package state

import (
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// The rules of this file concern only links.

// PutLink links a folder of a bucket, or of each member of a set. It replaces a link of the same
// folder. For a set, each member's link gets that member's node.
//
// Result: []wire.PersistentInstance. Errors: those of View.CheckLink, ErrNotFound.
type PutLink struct {
	Bucket    wire.FrameDBID `json:"bucket"`
	Spec      wire.LinkSpec  `json:"spec"`
	GrantedBy wire.NodeName  `json:"granted_by,omitempty"`
	// HasDefaultExcludes needs data format 8, as do Spec.NoDefaultExcludes and Spec.FollowSymlinks.
	HasDefaultExcludes bool `json:"has_default_excludes,omitempty"`
}

// RemoveLink removes the link of a folder from a bucket, or from each member of a set.
//
// Result: []wire.LinkStatus, the removed links. Errors: ErrNotFound.
type RemoveLink struct {
	Bucket wire.FrameDBID `json:"bucket"`
	Folder string         `json:"folder"`
}

// Type implements Command.
func (PutLink) Type() CommandType { return "link.put" }

// Type implements Command.
func (RemoveLink) Type() CommandType { return "link.remove" }

// bucketsNamed returns the bucket of a name, or the members of a set, without those that are being removed.
func (v *View) bucketsNamed(name wire.FrameDBID) (buckets []*wire.PersistentInstance, isSet bool) {
	buckets = slices.Clone(v.BucketsOf(name))
	isSet = len(buckets) > 0
	if p, found := v.Persistent(name); found && p.Layout().IsBucket() {
		buckets = append(buckets, p)
	}

	return slices.DeleteFunc(buckets, func(p *wire.PersistentInstance) bool { return p.Status.Phase == wire.PhaseRemoving }), isSet
}

// CheckLink refuses a link that PutLink would refuse. The bucket need not exist yet.
//
// Errors: ErrInvalidArgument, ErrConflict (it overlaps another link, a recording or a watched directory).
func (v *View) CheckLink(name wire.FrameDBID, spec wire.LinkSpec) error {
	if err := spec.Validate(); err != nil {
		return err
	}

	buckets, isSet := v.bucketsNamed(name)
	if isSet {
		if err := checkLinkOfSet(&spec); err != nil {
			return err
		}
	}
	if len(buckets) == 0 {
		return v.checkNotWatched(&spec)
	}

	for _, p := range buckets {
		if isSet {
			spec.Node = p.Bodies.Node
		}
		if err := checkOtherLinks(p, spec.Folder); err != nil {
			return err
		}
		if err := v.checkNotRecorded(p, spec.Folder); err != nil {
			return err
		}
		if err := v.checkNotWatched(&spec); err != nil {
			return err
		}
	}
	return nil
}

func checkLinkOfSet(spec *wire.LinkSpec) error {
	const remedy = "so each file would be there several times: link it in a single bucket"

	_, _, isS3 := spec.S3()
	switch {
	case isS3:
		return wire.InField("origin", wire.Errorf(wire.CodeInvalidArgument, "all members of a set see the same S3, %s", remedy))
	case spec.Shared:
		return wire.InField("shared", wire.Errorf(wire.CodeInvalidArgument, "all members of a set would see the same directory, %s", remedy))
	case spec.Node != "":
		return wire.InField("node", wire.Errorf(wire.CodeInvalidArgument, "each member of a set links the path on its own node: leave it out"))
	}
	return nil
}

func checkOtherLinks(p *wire.PersistentInstance, folder string) error {
	for _, other := range p.Links {
		if other.Folder == folder {
			return nil
		}
		if strings.HasPrefix(other.Folder, folder) || strings.HasPrefix(folder, other.Folder) {
			return wire.InField("folder", wire.Errorf(wire.CodeConflict,
				"%q overlaps the link %q: give another folder, or first unlink that one", folder, string(p.ID)+"/"+other.Folder))
		}
	}

	if len(p.Links) >= wire.MaxLinks {
		return wire.InField("folder", wire.Errorf(wire.CodeConflict,
			"bucket %s has %d links, which is the limit: link a directory above them, or use another bucket", p.ID, wire.MaxLinks))
	}
	return nil
}

func (v *View) checkNotWatched(spec *wire.LinkSpec) error {
	for _, in := range v.Ingestions() {
		if changesOrigin(in.Directory, spec) {
			return wire.InField("origin", wire.Errorf(wire.CodeConflict,
				"source %s watches %q, and moves or deletes its files: give another directory, or first delete that ingestion", in.Source, in.Directory.Path))
		}
	}
	return nil
}

// checkNotLinked refuses to watch a directory whose files a link shows.
func (v *View) checkNotLinked(d *wire.IngestDirectory) error {
	if d == nil {
		return nil
	}

	for _, p := range v.PersistentInstances() {
		for _, link := range p.Links {
			if changesOrigin(d, &link.LinkSpec) {
				return wire.InField("directory.path", wire.Errorf(wire.CodeConflict,
					"%q is a link to %q, in which FrameDB never moves or deletes a file: give another directory, or first unlink it",
					string(p.ID)+"/"+link.Folder, link.Origin))
			}
		}
	}
	return nil
}

// changesOrigin reports whether watching a directory would add or remove files of a link. It knows
// paths only by their spelling.
func changesOrigin(d *wire.IngestDirectory, spec *wire.LinkSpec) bool {
	if d == nil || (d.Node != spec.Node && !spec.Shared) {
		return false
	}

	contains := func(outer, inner string) bool {
		return strings.HasPrefix(path.Clean(inner)+"/", strings.TrimSuffix(path.Clean(outer), "/")+"/")
	}
	return contains(spec.Origin, d.Path) || contains(d.Path, spec.Origin) || (d.Done != "" && contains(spec.Origin, d.Done))
}

func (c PutLink) apply(t *tx) (any, error) {
	if err := t.CheckLink(c.Bucket, c.Spec); err != nil {
		return nil, err
	}

	buckets, isSet := t.bucketsNamed(c.Bucket)
	if len(buckets) == 0 {
		return nil, wire.Errorf(wire.CodeNotFound, "bucket %q is unknown, or is being removed", c.Bucket)
	}

	for i, old := range buckets {
		link := wire.Link{LinkSpec: c.Spec, OfSet: isSet, GrantedBy: c.GrantedBy, HasDefaultExcludes: c.HasDefaultExcludes}
		if isSet {
			link.Node = old.Bodies.Node
		}
		buckets[i] = t.putLink(old, link)
	}
	return buckets, nil
}

// putLink keeps the links of a bucket sorted by their folders.
func (t *tx) putLink(old *wire.PersistentInstance, link wire.Link) *wire.PersistentInstance {
	row := *old
	row.Links = slices.Clone(old.Links)
	link.CreateIndex, link.ModifyIndex = t.newLinkIndex(old.Links), t.index

	i, exists := slices.BinarySearchFunc(row.Links, link.Folder, func(l wire.Link, folder string) int { return strings.Compare(l.Folder, folder) })
	if exists {
		former := row.Links[i]
		link.CreateIndex, former.ModifyIndex = former.CreateIndex, t.index
		if reflect.DeepEqual(link, former) {
			return old
		}
		row.Links[i] = link
	} else {
		row.Links = slices.Insert(row.Links, i, link)
	}

	t.putStorage(&row)
	return &row
}

// linksOfSet returns the links that a new member gets from its set.
func (t *tx) linksOfSet(b *wire.Bodies) (links []wire.Link) {
	if b == nil || b.Set == "" {
		return nil
	}

	members, _ := t.bucketsNamed(b.Set)
	for _, member := range members {
		for _, link := range member.Links {
			overlaps := func(l wire.Link) bool {
				return strings.HasPrefix(l.Folder, link.Folder) || strings.HasPrefix(link.Folder, l.Folder)
			}
			if link.OfSet && !slices.ContainsFunc(links, overlaps) {
				link.Node = b.Node
				links = append(links, link)
			}
		}
	}

	slices.SortFunc(links, func(a, b wire.Link) int { return strings.Compare(a.Folder, b.Folder) })
	return links
}

func (c RemoveLink) apply(t *tx) (any, error) {
	buckets, _ := t.bucketsNamed(c.Bucket)

	var removed []wire.LinkStatus
	for _, old := range buckets {
		i := slices.IndexFunc(old.Links, func(l wire.Link) bool { return l.Folder == c.Folder })
		if i < 0 {
			continue
		}

		row := *old
		row.Links = slices.Concat(old.Links[:i], old.Links[i+1:])
		t.putStorage(&row)
		removed = append(removed, wire.LinkStatus{Bucket: old.ID, Link: old.Links[i]})
	}

	if removed == nil {
		return nil, wire.InField("folder", wire.Errorf(wire.CodeNotFound,
			"%.300q is not a link: framedb bucket list shows the links", string(c.Bucket)+"/"+c.Folder))
	}
	return removed, nil
}
