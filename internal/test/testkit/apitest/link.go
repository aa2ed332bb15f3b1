package apitest

import "github.com/framedb/framedb/client/wire"

// Link shows a directory below os.TempDir as a folder of a bucket, and scans it.
func (a *API) Link(id wire.FrameDBID, folder, directory string) {
	a.t.Helper()
	c := a.Client()

	_, err := c.CreateLink(a.t.Context(), id, wire.LinkSpec{Folder: folder, Origin: directory}, 0)
	if err == nil {
		_, err = c.ScanLinks(a.t.Context(), id, wire.ScanLinks{Folder: folder}, nil)
	}
	if err != nil {
		a.t.Fatal(err)
	}
}
