package buckets

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/sqlitedb"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestFenceOfACrashIsLiftedByTheAgent(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t, agenttest.WithoutMariaDB)
	a.Framedb("bucket create inbox", 0)
	a.Kill()

	found, err := filepath.Glob(filepath.Join(a.BodiesDir(), "inbox.*", "sqlite", "*.db"))
	if err != nil || len(found) != 1 {
		t.Fatalf("got the databases %q and %v, want one", found, err)
	}

	var files sqlitedb.Files
	agenttest.Must(t, files.Open(found[0]))
	bucket := &bodies.Bucket{ID: "inbox", Identity: strings.TrimSuffix(filepath.Base(found[0]), ".db")}
	backend, err := sqlstore.OpenServer(t.Context(), files.At(found[0]).Server(), sqlstore.Config{Bucket: bucket})
	agenttest.Must(t, err)
	agenttest.Must(t, sqlstore.CatalogOf(backend).FenceIfEmpty(t.Context(), 7))
	agenttest.Must(t, backend.Close())
	agenttest.Must(t, files.Close(found[0]))

	a.StartReady()
	a.AwaitOutput("object put inbox/a "+agenttest.File(t, "bytes"), 0)
}
