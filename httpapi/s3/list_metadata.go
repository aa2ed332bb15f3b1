package s3

import (
	"cmp"
	"encoding/xml"
	"net/http"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
)

// maxPageMetadata limits the bytes of metadata in one page, so that its XML stays within listMemory.
const maxPageMetadata = 384 << 10

// listedMetadata is an object's metadata in a listing with metadata=true. That is an extension
// of MinIO, which mc needs for mirror --preserve.
type listedMetadata struct{ Entries []metadataEntry }

type metadataEntry struct {
	XMLName xml.Name
	Value   string `xml:",chardata"`
}

// wantsMetadata reads the parameter metadata of a listing.
func (c *call) wantsMetadata() (bool, error) {
	switch value := c.query.Get("metadata"); value {
	case "true":
		return true, nil
	case "", "false":
		return false, nil
	default:
		return false, invalidArgument.errorf("metadata is %.40q: give true or false", value)
	}
}

// listedMetadataOf spells the names as MinIO does, because clients look them up by their exact
// text. The store allows only characters in a name that XML allows too.
func listedMetadataOf(info *objects.Info) *listedMetadata {
	var entries []metadataEntry
	add := func(name, value string) { entries = append(entries, metadataEntry{xml.Name{Local: name}, value}) }

	add("content-type", cmp.Or(info.ContentType, defaultContentType))
	for name, value := range info.User {
		switch header, reserved := strings.CutPrefix(name, reservedPrefix); {
		case !reserved:
			add(http.CanonicalHeaderKey("x-amz-meta-"+name), value)
		case slices.Contains(storedHeaders, header):
			add(header, value)
		}
	}

	slices.SortFunc(entries, func(a, b metadataEntry) int { return cmp.Compare(a.XMLName.Local, b.XMLName.Local) })
	return &listedMetadata{entries}
}

// limitMetadata ends a page with the object at which its metadata passes maxPageMetadata.
func limitMetadata(page objects.Page) objects.Page {
	const tags = 2 * len("</X-Amz-Meta->")

	size := 0
	for i, info := range page.Objects {
		size += len(info.ContentType) + sizeOf(info.User) + tags*len(info.User)
		if size > maxPageMetadata && i+1 < len(page.Objects) {
			last := string(info.Key)
			folders := slices.DeleteFunc(page.Folders, func(folder string) bool { return folder > last })
			return objects.Page{Objects: page.Objects[:i+1], Folders: folders, Next: last}
		}
	}
	return page
}
