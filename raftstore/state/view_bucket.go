package state

import "github.com/framedb/framedb/client/wire"

// BucketsOf returns the members of a set of buckets, by ID. Those that are being removed are among them.
func (v *View) BucketsOf(set wire.FrameDBID) (members []*wire.PersistentInstance) {
	for _, p := range v.PersistentInstances() {
		if set != "" && p.Bodies != nil && p.Bodies.Set == set {
			members = append(members, p)
		}
	}
	return members
}

// BucketIdentity returns the identity of a bucket, or "" for any other name.
func (v *View) BucketIdentity(id wire.FrameDBID) string {
	if p, found := v.Persistent(id); found && p.Bodies != nil {
		return p.Bodies.Identity
	}
	return ""
}

// LinkFolders returns the sorted folders of a bucket's links. Any other instance has none.
func (v *View) LinkFolders(id wire.FrameDBID) (folders []string) {
	if p, found := v.Persistent(id); found {
		for _, link := range p.Links {
			folders = append(folders, link.Folder)
		}
	}
	return folders
}

// ExpiryRules returns the rules of a bucket. Any other name has none.
func (v *View) ExpiryRules(id wire.FrameDBID) wire.ExpiryRules {
	if p, found := v.Persistent(id); found {
		return p.ExpiryRules()
	}
	return nil
}
