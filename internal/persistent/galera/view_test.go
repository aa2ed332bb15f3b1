package galera

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"io"
	"strings"
	"testing"
)

// viewServer answers the queries of Status as a member whose applied view has n2, n3 and n4, and which names n1 too.
type viewServer struct {
	driver.Conn
	weight string
}

func (s viewServer) Connect(context.Context) (driver.Conn, error) { return s, nil }
func (viewServer) Driver() driver.Driver                          { return nil }
func (viewServer) Close() error                                   { return nil }

func (s viewServer) QueryContext(_ context.Context, query string, _ []driver.NamedValue) (driver.Rows, error) {
	switch {
	case strings.HasPrefix(query, "SHOW"):
		return &fixedRows{
			{"wsrep_cluster_status", "Primary"}, {"wsrep_incoming_addresses", "n1:1,n2:1,n3:1,n4:1"},
			{"wsrep_cluster_size", "3"}, {"wsrep_cluster_weight", s.weight},
		}, nil
	case strings.Contains(query, "wsrep_cluster_members"):
		return &fixedRows{{"n2:1,n3:1,n4:1"}}, nil
	}
	return &fixedRows{{"rows", "ALL", "10.11.19-MariaDB"}}, nil
}

type fixedRows [][]driver.Value

func (r *fixedRows) Columns() []string { return make([]string, len((*r)[0])) }
func (*fixedRows) Close() error        { return nil }

func (r *fixedRows) Next(row []driver.Value) error {
	if len(*r) == 0 {
		return io.EOF
	}
	copy(row, (*r)[0])
	*r = (*r)[1:]
	return nil
}

func TestStatusTellsASkippedViewFromOneThatIsChanging(t *testing.T) {
	for weight, want := range map[string]string{"3": "[n2 n3 n4] <nil>", "4": "[] its view is changing"} {
		db := sql.OpenDB(viewServer{weight: weight})
		status, err := (&Admin{db: db}).Status(t.Context())
		db.Close()

		if got := fmt.Sprint(status.View, err); got != want {
			t.Errorf("with the weight %s: got %q, want %q", weight, got, want)
		}
	}
}
