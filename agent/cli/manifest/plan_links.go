package manifest

import (
	"context"
	"slices"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

// planLinks follows planBuckets. It prunes first, so that a new link can overlap one that goes.
func (p *planner) planLinks(prune bool) {
	folders := p.keepOrPruneLinks(prune)

	for i := range p.file.Links {
		l := &p.file.Links[i]
		e := entry{entryID{KindLink, l.name()}, "links", i}
		if !p.check(e, inField("bucket", l.Bucket.Validate()), l.Validate(), p.declare(e), p.checkBucketOf(l)) {
			continue
		}

		wanted, values, exists := p.live.changesOf(*l)
		if !p.check(e, p.claimFolder(folders, l)) {
			continue
		}
		if !exists || len(values) > 0 {
			p.check(e, p.checkNodeOfLink(wanted.Node), l.originErr)
		}

		put := func(ctx context.Context, c *client.Client) error {
			wanted.Exclude = append([]string{}, wanted.Exclude...) // nil would keep the former patterns
			return errorOf(c.CreateLink(ctx, l.Bucket, wanted, 0))
		}
		if exists {
			p.update(e, values, nil, put)
		} else {
			p.create(e, nil, put)
		}
	}
}

// keepOrPruneLinks handles the live links that the file omits, and returns the folders of those that stay.
func (p *planner) keepOrPruneLinks(prune bool) map[wire.FrameDBID][]string {
	kept := map[wire.FrameDBID][]string{}

	for _, s := range p.live.storage {
		for _, live := range s.Links {
			isListed := slices.ContainsFunc(p.file.Links, func(l link) bool {
				return l.Folder == live.Folder && (l.Bucket == s.ID || l.Bucket == s.Bodies.Set)
			})

			switch {
			case isListed || !p.storage[s.ID]: // a bucket that is removed takes its links along
			case prune:
				unlink := func(ctx context.Context, c *client.Client) error {
					return errorOf(c.RemoveLink(ctx, s.ID, live.Folder))
				}
				p.Changes = append(p.Changes, Change{Action: Remove, Kind: KindLink, Name: string(s.ID) + "/" + live.Folder, run: unlink})
			default:
				kept[s.ID] = append(kept[s.ID], live.Folder)
			}
		}
	}
	return kept
}

// plannedBuckets returns the buckets that a name stands for after the plan.
func (p *planner) plannedBuckets(name wire.FrameDBID) (ids []wire.FrameDBID) {
	for i := range p.file.Buckets {
		for _, s := range p.instancesOf(p.withTag(&p.file.Buckets[i])) {
			if s.ID == name || s.Bodies.Set == name {
				ids = append(ids, s.ID)
			}
		}
	}
	for _, s := range p.live.bucketsNamed(name) {
		if p.storage[s.ID] && !slices.Contains(ids, s.ID) {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

func (p *planner) checkBucketOf(l *link) error {
	_, _, isS3 := l.S3()

	switch {
	case len(p.plannedBuckets(l.Bucket)) == 0:
		return invalid("bucket", "%q is not a bucket: list it under buckets", l.Bucket)
	case !p.sets[l.Bucket]:
		return nil
	case isS3:
		return invalid("origin", "all members of a set see the same S3: link it in a single bucket")
	case l.Shared:
		return invalid("shared", "all members of a set would see the same directory: link it in a single bucket")
	case l.Node != "":
		return invalid("node", "each member of a set links the path on its own node: leave it out")
	}
	return nil
}

// claimFolder adds a link to the folders of its buckets, unless it overlaps one of those.
func (p *planner) claimFolder(folders map[wire.FrameDBID][]string, l *link) error {
	for _, id := range p.plannedBuckets(l.Bucket) {
		for _, other := range folders[id] {
			if overlaps(other, l.Folder) {
				return invalid("folder", "it overlaps the link %q: give another folder, or remove that link", string(id)+"/"+other)
			}
		}
		if len(folders[id]) == wire.MaxLinks {
			return invalid("folder", "bucket %s would have more than %d links: link a directory above them", id, wire.MaxLinks)
		}

		folders[id] = append(folders[id], l.Folder)
	}
	return nil
}

func (p *planner) checkNodeOfLink(node wire.NodeName) error {
	if node != "" && !slices.ContainsFunc(p.live.members, func(m wire.Member) bool { return m.Name == node && m.Alive }) {
		return invalid("node", "%q is unknown or down: give the node that has the directory", node)
	}
	return nil
}
