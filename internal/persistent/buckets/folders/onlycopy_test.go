package folders_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestOnlyCopyIsSeenAtOnce(t *testing.T) {
	namesake := buckettest.RowOn("n2")
	namesake.Bodies.Identity = "00000000000000ff"

	replaceMarker := func(marker string) error {
		if err := os.Remove(marker); err != nil {
			return err
		}
		return os.Mkdir(marker, 0o700)
	}

	for name, c := range map[string]struct {
		inRaft *wire.PersistentInstance
		damage func(marker string) error
		want   bool
	}{
		"a folder that awaits adoption":      {want: true},
		"a live bucket":                      {inRaft: buckettest.RowOn("n1"), want: true},
		"another bucket has taken the name":  {inRaft: namesake, want: true},
		"a marker that cannot be read":       {damage: replaceMarker, want: true},
		"a copy of another node's bucket":    {inRaft: buckettest.RowOn("n2")},
		"the rest of an interrupted removal": {damage: os.Remove},
	} {
		t.Run(name, func(t *testing.T) {
			raft := storetest.New()
			service := buckets.New(buckets.Config{Node: "n1", Dir: filepath.Join(t.TempDir(), "bodies"), View: raft.View})
			t.Cleanup(service.Close)
			if service.Folders().MayHaveOnlyCopy() {
				t.Error("got true without a folder, want false")
			}

			dir := service.Folders().Dir(buckettest.RowOn("n1"))
			err := dir.Create()
			if err == nil && c.damage != nil {
				err = c.damage(filepath.Join(dir.Path(), "bucket"))
			}
			if err != nil {
				t.Fatal(err)
			}

			if row := c.inRaft; row != nil {
				row.NodeTag, row.Exclusive = "t", true
				raft.Must(t, state.RegisterNode{Node: wire.Node{Name: row.Bodies.Node, Address: "127.0.0.1:1", Tags: []wire.NodeTag{"t"}}})
				raft.Must(t, state.CreateStorage{ID: row.ID, Spec: row.StorageSpec, Password: "its-own-password"})
			}

			if got := service.Folders().MayHaveOnlyCopy(); got != c.want {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}
