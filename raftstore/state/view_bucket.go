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
