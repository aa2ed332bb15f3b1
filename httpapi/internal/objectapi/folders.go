package objectapi

import (
	"context"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/internal/web"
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

// isFrame reports whether key belongs to a frame. Frames share the Redis keyspace with
// objects, but folder listings omit them.
func isFrame(key string) bool {
	_, _, data := wire.ParseDataKey(key)
	_, count := wire.ParseCountKey(key)
	return data || count
}

// listFolders reads object pages until the result is full or folderPages is reached.
func listFolders(ctx context.Context, store *objects.Store, ask objects.ListOptions, delimiter string) (folderPage, error) {
	if strings.Contains(delimiter, "\x00") || len(delimiter) > 16 {
		return folderPage{}, wire.InField("delimiter", wire.Errorf(wire.CodeInvalidArgument, "%q is not a valid delimiter: give up to 16 bytes without NUL, such as /", web.Clip(delimiter)))
	}
	all := folderPage{Page: objects.Page{Objects: []objects.Info{}}, Folders: []string{}}
	most := ask.Limit
	for range folderPages {
		page, err := store.List(ctx, ask)
		if err != nil {
			return all, err
		}
		for _, o := range page.Objects {
			if o.Foreign && isFrame(string(o.Key)) {
				continue
			}
			name := strings.TrimPrefix(string(o.Key), ask.Prefix)
			folder, _, within := strings.Cut(name, delimiter)
			if !within {
				all.Objects = append(all.Objects, o)
			} else if folder = ask.Prefix + folder + delimiter; !slices.Contains(all.Folders, folder) {
				all.Folders = append(all.Folders, folder)
			}
		}
		ask.Cursor, all.Next = page.Next, page.Next
		if page.Next == "" || len(all.Objects)+len(all.Folders) >= most {
			break
		}
	}
	slices.Sort(all.Folders)
	return all, nil
}
