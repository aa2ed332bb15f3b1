// Package dirbucket decides which bucket belongs to a directory that jobs name by its path.
//
// Raft has no record of that. Such a bucket is known by the form of its name and by its link, whose
// origin is the directory. So it follows the link when the directory has moved. A prefix in S3 that jobs name by
// its URL counts as a directory of no node.
package dirbucket

import (
	"crypto/sha256"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/s3url"
)

// Folder is the link that shows the directory. It has one letter, to leave room in keys.
const Folder = "d/"

// maxLabel bounds the part of a name that is the directory's own.
const maxLabel = 30

var (
	nameForm   = regexp.MustCompile(`-[0-9a-f]{8}$`)
	notInLabel = regexp.MustCompile(`[^a-z0-9]+`)
)

// LinkOf returns the link of a directory's bucket, or nil for any other instance.
func LinkOf(p *wire.PersistentInstance) *wire.Link {
	if !nameForm.MatchString(string(p.ID)) {
		return nil
	}

	for i := range p.Links {
		if link := &p.Links[i]; link.Folder == Folder && (path.IsAbs(link.Origin) || IsURL(link)) {
			return link
		}
	}
	return nil
}

// IsURL reports whether a link is that of a URL.
func IsURL(link *wire.Link) bool {
	_, isURL := s3url.FromOrigin(link.Origin)
	return isURL
}

// PathOf returns the path or the URL by which jobs name a link of LinkOf.
func PathOf(link *wire.Link) string {
	if url, isURL := s3url.FromOrigin(link.Origin); isURL {
		return url.String()
	}
	return link.Origin
}

// OnOtherServer returns the same bucket and prefix on another server, if jobs have run there.
func OnOtherServer(all []*wire.PersistentInstance, url s3url.URL) (s3url.URL, bool) {
	for _, p := range all {
		if link := LinkOf(p); link != nil && PathOf(link) == url.String() && link.Origin != url.Origin() {
			return s3url.FromOrigin(link.Origin)
		}
	}
	return s3url.URL{}, false
}

// Find returns the bucket of a node's directory.
func Find(all []*wire.PersistentInstance, node wire.NodeName, dir string) (wire.Directory, bool) {
	for _, p := range all {
		link := LinkOf(p)
		if link != nil && link.Origin == dir && link.Node == node && p.Status.Phase != wire.PhaseRemoving {
			return wire.Directory{Path: PathOf(link), Bucket: p.ID, Folder: Folder}, true
		}
	}
	return wire.Directory{}, false
}

// Below returns the buckets of a node's directory and of the directories below it, in the order of their paths.
func Below(all []*wire.PersistentInstance, node wire.NodeName, dir string) (found []*wire.PersistentInstance) {
	for _, p := range all {
		link := LinkOf(p)
		isBelow := link != nil && strings.HasPrefix(link.Origin+"/", strings.TrimSuffix(dir, "/")+"/")
		if isBelow && link.Node == node && p.Status.Phase != wire.PhaseRemoving {
			found = append(found, p)
		}
	}

	slices.SortFunc(found, func(a, b *wire.PersistentInstance) int { return strings.Compare(LinkOf(a).Origin, LinkOf(b).Origin) })
	return found
}

// Name returns a name for the bucket of a node's directory, such as "photos-1f0c93ab". It skips the
// names that are taken, as by the bucket of a directory that has moved away from this path.
func Name(node wire.NodeName, dir string, isTaken func(wire.FrameDBID) bool) wire.FrameDBID {
	label := notInLabel.ReplaceAllString(strings.ToLower(path.Base(dir)), "-")
	label = strings.Trim(label[:min(len(label), maxLabel)], "-")
	if label == "" {
		label = "directory"
	}

	for attempt := 0; ; attempt++ {
		sum := sha256.Sum256(fmt.Appendf(nil, "%s\x00%s\x00%d", node, dir, attempt))
		if name := wire.FrameDBID(fmt.Sprintf("%s-%x", label, sum[:4])); !isTaken(name) {
			return name
		}
	}
}
