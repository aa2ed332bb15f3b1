package cache

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
)

func TestPasserOpensNoFileWhileTheDiskHangs(t *testing.T) {
	disk := folders.New(folders.Config{Node: "n1", Dir: t.TempDir()})
	s := New(Config{Node: "n1", Folders: disk})
	defer s.Close()
	p := &Passer{service: s, dir: disk.FolderOf("corpus", "0123456789abcdef").Dir}

	path := filepath.Join(p.dir.Path(), "01", bodies.Name{1}.String())
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
		t.Fatal(err)
	}

	wantFile := func(want bool) {
		file := p.Open(bodies.Name{1}, objects.Info{})
		if (file != nil) != want {
			t.Errorf("got the file %v, want one: %v", file, want)
		}
		file.Close()
	}
	wantFile(true)

	synctest.Test(t, func(t *testing.T) {
		recovers := make(chan struct{})
		defer close(recovers)

		_ = disk.Guard().Do(t.Context(), func() { <-recovers })
		wantFile(false)
	})
}
