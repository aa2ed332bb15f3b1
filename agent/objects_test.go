package agent

import (
	"bytes"
	"database/sql"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestDamagedObjectIsInTheStatusUntilItIsDeleted(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a := agenttest.Start(t)
	a.Change(http.MethodPost, "/v1/storage", `{"framedb_id": "disk", "node_tag": "node-1"}`)
	server := a.AwaitDatabase("disk", a.Password())

	const key = "reversed\u202e.png"
	path := "/v1/framedbs/disk/objects/" + url.PathEscape(key)
	_, _, err := a.Request(http.MethodPut, path, nil, bytes.NewReader(make([]byte, 20_000)))
	agenttest.Must(t, err)

	db, err := sql.Open("mysql", fmt.Sprintf("%s:%s@tcp(%s)/%s", server.User, server.Password, server.Address, server.Database))
	agenttest.Must(t, err)
	defer db.Close()
	_, err = db.Exec("UPDATE data_table SET data = LEFT(data, 16330)")
	agenttest.Must(t, err)

	if status, answer := a.Call(http.MethodGet, path, ""); status != http.StatusInternalServerError {
		t.Errorf("got %d %v, want 500", status, answer)
	}
	const want = `object "reversed\u202e.png" of persistent instance disk is damaged`
	if got := a.Status("degraded"); !strings.Contains(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}

	_, _, err = a.Request(http.MethodDelete, path, nil, nil)
	agenttest.Must(t, err)
	if got := a.Status("degraded"); strings.Contains(got, want) {
		t.Errorf("got %s, want no damaged object", got)
	}
}
