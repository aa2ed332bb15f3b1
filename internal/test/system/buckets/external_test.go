package buckets

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestExternalDatabaseThatIsLostDegradesItsBucket(t *testing.T) {
	t.Parallel()
	database := mysqltest.Start(t)
	database.AddUser("owner", "secret")
	a := agenttest.Start(t)
	a.Change(http.MethodPost, "/v1/buckets?wait=2m", fmt.Sprintf(
		`{"name": "corpus", "password": "secret", "external": {"address": %q, "user": "owner", "database": "names"}}`, database.Address()))
	agenttest.Must(t, putCorpus(a, "large", noiseSize))

	// Only a new connection notices that the database is missing.
	database.Exec("DROP DATABASE names")
	database.Exec("KILL USER owner")
	wantRefusal(t, checkCorpus(a, "large", noiseSize), "503")
	a.AwaitStatus(6, "was emptied or replaced", "--rebuild")

	a.Framedb("bucket adopt corpus --rebuild", 0, "ready with 1 object")
	agenttest.Must(t, checkCorpus(a, "large", noiseSize))
	a.AwaitStatus(0)
}
