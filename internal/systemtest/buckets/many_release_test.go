package buckets

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/agenttest"
)

const getsMany = `
import framedb
first, missing = framedb.connect().objects("corpus").get_many(["many/3", "none"])
print(first.decode(), missing.code)
`

// checkManyObjects stores a folder and reads a batch. An agent of the release has neither route.
func checkManyObjects(t *testing.T, a *agenttest.Agent, version string) {
	t.Helper()
	dir := t.TempDir()
	for i := range 10 {
		agenttest.Must(t, os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), []byte(version), 0o644))
	}
	a.Framedb("object put corpus/many/ "+dir, 0, "10 objects written")

	store, err := a.Client().Objects(t.Context(), "corpus")
	agenttest.Must(t, err)
	got, err := store.GetMany(t.Context(), []objects.Key{"many/3", "none"}, 100)
	if err != nil || string(got[0].Data) != version || wire.CodeOf(got[1].Err) != wire.CodeNotFound {
		t.Errorf("%s: got %+v, %v; want an object and not_found", version, got, err)
	}

	if out, err := a.Python(t.Context(), getsMany).CombinedOutput(); string(out) != version+" not_found\n" {
		t.Errorf("%s: Python printed %q, %v; want an object and not_found", version, out, err)
	}
}
