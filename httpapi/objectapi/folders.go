package objectapi

import (
	"context"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// folderPages limits the object pages that are read for one folder listing.
const folderPages = 10

// folderPage is a page of a listing with folders. A key is grouped into a folder if it
// contains the delimiter after the prefix.
type folderPage struct {
	objects.Page
	// Folders are the sorted key prefixes up to the delimiter. A folder may appear again on
	// the next page.
	Folders []string `json:"folders"`
}

// listFolders reads object pages until the result is full or folderPages is reached.
func listFolders(ctx context.Context, store *objects.Store, ask objects.ListOptions, delimiter string) (folderPage, error) {
	if strings.Contains(delimiter, "\x00") || len(delimiter) > 16 {
		return folderPage{}, wire.InField("delimiter", wire.Errorf(wire.CodeInvalidArgument, "%q is not a valid delimiter: give up to 16 bytes without NUL, such as /", web.Clip(delimiter)))
	}
	all := folderPage{Page: objects.Page{Objects: []objects.Info{}}, Folders: []string{}}
	ask.Delimiter = delimiter
	for range folderPages {
		page, err := store.List(ctx, ask)
		if err != nil {
			return all, err
		}
		all.Objects, all.Folders = append(all.Objects, page.Objects...), append(all.Folders, page.Folders...)
		slices.Sort(all.Folders)
		all.Folders = slices.Compact(all.Folders)
		ask.Cursor, all.Next = page.Next, page.Next
		if page.Next == "" || len(all.Objects)+len(all.Folders) >= ask.Limit {
			break
		}
	}
	return all, nil
}
