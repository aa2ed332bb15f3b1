package storage

import (
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestStorageCreateIsRefusedWithoutMariaDB(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t, "FRAMEDB_MARIADBD=/nonexistent/mariadbd")

	out, code := a.Execute(t.Context(), "storage", "create", "archive", "--wait", "1ms")
	if err := agenttest.ContainsAll(out, "apt-get install mariadb-server-core"); code == 0 || err != nil {
		t.Errorf("got the exit code %d and %v, want a refusal with the remedy", code, err)
	}

	a.Framedb("bucket create archive", 0) // the name is free, and SQLite needs no server
}
