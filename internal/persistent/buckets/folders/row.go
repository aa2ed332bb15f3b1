package folders

import (
	"fmt"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/copies"
)

// HasFilesOn reports whether a node keeps the bodies of a bucket, alone or as one of three members.
func HasFilesOn(p *wire.PersistentInstance, node wire.NodeName) bool {
	if p.Layout().Kind == wire.FilesOnMembers {
		_, isMember := copies.MemberOn(p, node)
		return isMember
	}
	return p.Bodies != nil && p.Bodies.Node == node
}

// IsNew reports whether a bucket has never been ready. Only then may its folder and its stamp be
// created. Later, an empty one would hide that data was lost.
func IsNew(p *wire.PersistentInstance) bool { return p.Status.ObservedGeneration == 0 }

// NameOf returns the name of a bucket's folder.
func NameOf(p *wire.PersistentInstance) string {
	return fmt.Sprintf("%s.%s", p.ID, p.Bodies.Identity)
}

// MarkerOf returns the content of a bucket's MarkerFile.
func MarkerOf(p *wire.PersistentInstance) string {
	return fmt.Sprintf("%s %s\n", p.ID, p.Bodies.Identity)
}

// IsMovingOn reports whether a bucket moves to or from a node. p may be nil.
func IsMovingOn(p *wire.PersistentInstance, node wire.NodeName) bool {
	return p != nil && p.Move != nil && p.Status.Phase != wire.PhaseRemoving && (p.Move.From == node || p.Move.To == node)
}

// IsBeingRebuilt reports whether a bucket is between the request for its rebuild and its first ready status.
func IsBeingRebuilt(p *wire.PersistentInstance) bool {
	return p.Status.Adoption == wire.AdoptionRebuild || p.Status.Adoption == wire.AdoptionRebuilding
}
