package sqlconn

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"sync/atomic"

	"github.com/go-sql-driver/mysql"
)

// setSyncWait makes reads (1), updates and deletes (2) and inserts (4) wait until a Galera node
// has applied what other nodes have committed. Otherwise a node that has just become the active
// one could miss an acknowledged put.
const setSyncWait = "SET SESSION wsrep_sync_wait = 7"

// unknownVariable is the error of MySQL and TiDB for setSyncWait.
const unknownVariable = 1193

// SyncReads returns a connector whose sessions set wsrep_sync_wait, if the server has it.
func SyncReads(c driver.Connector) driver.Connector { return &syncConnector{Connector: c} }

type syncConnector struct {
	driver.Connector
	unsupported atomic.Bool // saves a statement, and a line in the server's log
}

func (c *syncConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil || c.unsupported.Load() {
		return conn, err
	}

	_, err = conn.(driver.ExecerContext).ExecContext(ctx, setSyncWait, nil)
	refusal, refused := errors.AsType[*mysql.MySQLError](err)
	switch {
	case refused && refusal.Number == unknownVariable:
		c.unsupported.Store(true)
	case err != nil:
		conn.Close()
		return nil, err
	}

	return conn, nil
}

// The errors of CheckGalera for a node that must not be used.
var (
	ErrNotPrimary = errors.New("it is not in Galera's primary component")
	ErrNotSynced  = errors.New("it is a Galera node that is not synced")
)

// CheckGalera reports whether a server is a node of Galera.
//
// Errors: ErrNotPrimary, ErrNotSynced, those of the driver.
func CheckGalera(ctx context.Context, db *sql.DB) (isNode bool, err error) {
	status, err := Show(ctx, db, "SHOW GLOBAL STATUS WHERE Variable_name IN"+
		" ('wsrep_provider_name', 'wsrep_cluster_status', 'wsrep_local_state', 'wsrep_ready')")
	if err != nil {
		return false, err
	}

	return judgeGalera(status)
}

func judgeGalera(status map[string]string) (isNode bool, err error) {
	const synced = "4"
	switch provider := status["wsrep_provider_name"]; {
	case provider == "" || provider == "none": // a plain MariaDB has the other variables too
		return false, nil
	case status["wsrep_cluster_status"] != "Primary":
		return true, ErrNotPrimary
	case status["wsrep_local_state"] != synced || status["wsrep_ready"] != "ON":
		return true, ErrNotSynced
	}

	return true, nil
}

// Show runs a SHOW statement whose rows are names and values.
func Show(ctx context.Context, db *sql.DB, query string) (map[string]string, error) {
	rows, err := db.QueryContext(ctx, query)
	if err != nil {
		return nil, err
	}
	defer rows.Close()

	values := map[string]string{}
	for rows.Next() {
		var name string
		var value sql.NullString
		if err := rows.Scan(&name, &value); err != nil {
			return nil, err
		}
		values[name] = value.String
	}

	return values, rows.Err()
}
