package runtest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// Folder copies files into a new directory, under the given names.
func Folder(t *testing.T, files map[string][]byte) string {
	dir := t.TempDir()
	for name, data := range files {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// Video returns the bytes of a video file.
func (fx *Fixture) Video(spec videotest.Spec) []byte {
	data, err := os.ReadFile(videotest.File(fx.T, spec))
	fx.Must(err)
	return data
}

// Archive is a Fixture with objects below a prefix of its own.
type Archive struct {
	*Fixture
	Objects *objects.Store
	Prefix  string // ID/KEY/
}

// Archive keeps the fixture's objects in the first member of c1.
func (fx *Fixture) Archive() Archive {
	fx.T.Helper()
	id := wire.ClusterName("c1").Member(0)
	store, err := fx.DB.Client().Objects(fx.T.Context(), id)
	fx.Must(err)
	return Archive{fx, store, fmt.Sprintf("%s/%s/", id, fx.Source)}
}

// Key returns the key of a file below the prefix.
func (a Archive) Key(name string) objects.Key { return objects.Key(string(a.Source) + "/" + name) }

// Put stores a file below the prefix.
func (a Archive) Put(name string, data []byte) {
	a.T.Helper()
	_, err := a.Objects.Put(a.T.Context(), a.Key(name), bytes.NewReader(data), objects.PutOptions{})
	a.Must(err)
}

// Place returns the file and the number of a frame, and checks its picture and position against them.
func (a Archive) Place(f *client.Frame) string {
	a.T.Helper()
	var meta struct {
		File     string
		Frame    int
		Position float64
	}
	a.Must(json.Unmarshal(f.Meta, &meta))
	if strings.HasSuffix(meta.File, ".mp4") && (videotest.Number(a.T, "128x72", f.Data) != meta.Frame || meta.Position != float64(meta.Frame)/10) {
		a.T.Errorf("the frame with %s shows %d", f.Meta, videotest.Number(a.T, "128x72", f.Data))
	}
	return fmt.Sprintf("%s#%d", meta.File, meta.Frame)
}

// Places consumes a run, and returns the error of its end.
func (a Archive) Places(c *client.Consumer) (all []string, err error) {
	a.T.Helper()
	defer a.Leave(c)
	for f, err := range c.All() {
		if err != nil {
			return all, err
		}
		all = append(all, a.Place(f))
	}
	return all, nil
}

// PlacesOf returns what Archive.Place gives for some frames of a file.
func PlacesOf(file string, from, to int) (all []string) {
	for n := from; n < to; n++ {
		all = append(all, fmt.Sprintf("%s#%d", file, n))
	}
	return all
}
