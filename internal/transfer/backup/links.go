package backup

import (
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// Links are the folders of a bucket's links. Their files are the user's, so backups and restores leave them alone.
type Links []string

// folderOf returns the link in which a key lies, or "".
func (l Links) folderOf(key objects.Key) string {
	for _, folder := range l {
		if strings.HasPrefix(string(key), folder) {
			return folder
		}
	}
	return ""
}

// within returns the links of which a selection covers all or a part. s must be a result of normal.
func (l Links) within(s Selection) Links {
	return slices.DeleteFunc(slices.Clone(l), func(folder string) bool {
		isInside := func(prefix string) bool { return strings.HasPrefix(prefix, folder) }
		return !s.covers(objects.Key(folder)) && !slices.ContainsFunc(s.Prefixes, isInside)
	})
}

// refuseKeys returns an error if a linked file is asked for by its key.
func (l Links) refuseKeys(keys []objects.Key) error {
	for _, key := range keys {
		if folder := l.folderOf(key); folder != "" {
			return invalid("keys", "%q is in the link %q, whose files are not backed up: leave it out, or copy it with framedb object cp", key, folder)
		}
	}
	return nil
}

// nextPage returns the options for the page that follows, and jumps over the rest of a link.
func (l Links) nextPage(prefix string, page objects.Page) objects.ListOptions {
	if n := len(page.Objects); n > 0 {
		last := page.Objects[n-1].Key
		if folder := l.folderOf(last); folder != "" {
			return objects.ListOptions{Prefix: prefix, After: max(string(last), folder+"\U0010FFFF")}
		}
	}
	return objects.ListOptions{Prefix: prefix, Cursor: page.Next}
}

// linkedReason is why a Summary lists the folder of a link as skipped.
const linkedReason = "it is a link, whose files are not backed up"

// errInLink is why an object of a backup cannot be restored into the folder of a link.
func errInLink(folder string) error {
	return wire.Errorf(wire.CodeConflict, "the link %q is read-only: restore the object into another bucket, or first unlink that", folder)
}
