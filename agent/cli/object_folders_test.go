package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestObjectFoldersAreListedAndSummed(t *testing.T) {
	fx := newBucketFixture(t)
	fx.BucketWith("video-n1", mysqltest.Start(t), wire.Bodies{Node: "n1", Set: "video"})

	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte("12345"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"raw/a/1", "raw/a/deep/2", "raw/b/3", "raw/top", "raw2/4"} {
		fx.run("object put video-n1/"+key+" "+file, 0)
	}

	fx.run("object ls --folders video-n1/raw", 0, `^KEY.*\nraw/a/ .*folder\nraw/b/ .*folder\nraw/top +5 B .*\n$`)
	fx.run("object ls --folders video-n1/raw/ --limit 2", 0, `raw/b/ .*folder\nthe list is truncated`)
	fx.run("object ls --folders video/raw/", 0, `\n- +raw/b/ .*\nvideo-n1 +raw/top `)

	for _, name := range []string{"video-n1", "video"} {
		fx.run("object du "+name+"/raw", 0, `^FOLDER.*\nraw/a/ +2 +10 B\nraw/b/ +1 +5 B\n\(this folder\) +1 +5 B\ntotal +4 +20 B\n$`)
	}
	fx.run("object du video-n1 -o json", 0, `"objects": ?5`, `"folder": ?"raw2/"`)
	fx.run("object du video-n1", 0, `\nraw2/ +1 +5 B\ntotal `)
	fx.run("object du video-n1/raw/ -o json", 0, `"own": ?{\s*"folder": ?"raw/",\s*"objects": ?1,\s*"bytes": ?5\s`)
	fx.run("object du nowhere", 3)
}
