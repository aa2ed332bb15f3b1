package storage

import (
	"database/sql"
	"fmt"
	"net/http"
	"sync"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestDatabaseConnectionsFitAFleet(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t)
	p.Framedb("storage create disk", 0)

	// The command line would open connections of its own. The put also lets the agent prepare its statements.
	const object = "/v1/framedbs/disk/objects/key"
	if res, body, err := p.Request(http.MethodPut, object, nil, nil); err != nil || res.StatusCode/100 != 2 {
		t.Fatalf("got %s and %v for a put", body, err)
	}

	db, err := sql.Open("mysql", p.AwaitDatabase("disk", p.Password()).DSN())
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	db.SetMaxOpenConns(1)

	number := func(query string) (n int) {
		t.Helper()
		if err := db.QueryRow(query).Scan(&n); err != nil {
			t.Fatal(err)
		}
		return n
	}
	execute := func(statement string) {
		t.Helper()
		if _, err := db.Exec(statement); err != nil {
			t.Fatal(err)
		}
	}
	awaitConnections := func(least, most int) {
		t.Helper()
		testkit.Eventually(t, func() error {
			if n := number("SELECT COUNT(*) - 1 FROM information_schema.processlist WHERE db = 'framedb'"); n < least || n > most {
				return fmt.Errorf("the agent has %d connections, want %d to %d", n, least, most)
			}
			return nil
		})
	}

	// A locked table makes the agent want a connection for each request. Some of them may fail.
	var requests sync.WaitGroup
	burst := func() {
		execute("LOCK TABLES data_table WRITE")
		for range 8 {
			requests.Go(func() { _, _, _ = p.Request(http.MethodHead, object, nil, nil) })
		}
	}
	release := func() {
		execute("UNLOCK TABLES")
		requests.Wait()
	}

	if limit := number("SELECT @@max_connections"); limit < 300*8 {
		t.Errorf("got max_connections %d, want eight for each of 300 agents", limit)
	}

	burst()
	awaitConnections(8, 100)
	release()
	awaitConnections(0, 3)

	// Other programs take all connections.
	others, err := sql.Open("mysql", p.AwaitDatabase("disk", p.Password()).DSN())
	if err != nil {
		t.Fatal(err)
	}
	defer others.Close()
	for range 12 {
		conn, err := others.Conn(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	execute("SET GLOBAL max_connections = 10")

	burst()
	defer release()
	testkit.Eventually(t, func() error {
		return p.TryFramedb(t.Context(), "status", 0, "persistent instance disk has recently refused node", "max_connections")
	})
}
