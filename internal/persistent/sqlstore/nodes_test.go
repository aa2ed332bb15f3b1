package sqlstore

import (
	"database/sql"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlconn"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

func TestFaultsOfANodeAreRetried(t *testing.T) {
	// A server without power lets the dial time out.
	_, dialTimedOut := (&net.Dialer{Deadline: time.Unix(1, 0)}).Dial("tcp", proctest.Unreachable(t))

	for _, c := range []struct {
		err  error
		want fault
	}{
		{dialTimedOut, transient},
		{&mysql.MySQLError{Number: 1213, Message: "a failed certification"}, transient},
		{&mysql.MySQLError{Number: 1020, Message: "a row that is newer than the snapshot"}, transient},
		{&mysql.MySQLError{Number: 1047, Message: "a node that is not ready"}, unknown},
	} {
		if got, err := classify(c.err); got != c.want || !errors.Is(err, wire.ErrUnavailable) {
			t.Errorf("%v: got %d and %v, want %d and ErrUnavailable", c.err, got, err, c.want)
		}
	}
}

func TestOpenSendsNoDDLForExistingTables(t *testing.T) {
	t.Parallel()
	server := mysqltest.Start(t)
	db, err := sql.Open("mysql", server.SocketDSN())
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()

	open := func() (creates string) {
		b, err := OpenServer(t.Context(), Server{Socket: server.Socket, User: "root", Database: "framedb"}, Config{})
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close()
		if _, err := b.Hidden(t.Context()); err != nil {
			t.Fatal(err)
		}

		status, err := sqlconn.Show(t.Context(), db, "SHOW GLOBAL STATUS LIKE 'Com_create_table'")
		if err != nil {
			t.Fatal(err)
		}
		return status["Com_create_table"]
	}

	if first, second := open(), open(); first != second {
		t.Errorf("got %s CREATE TABLE after the second open, want %s", second, first)
	}
}
