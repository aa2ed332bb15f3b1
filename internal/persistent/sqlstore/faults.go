package sqlstore

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/wire"
)

// fault classifies a database error by its effect on the transaction.
type fault int

const (
	// final: the server refused, and will refuse again. Nothing was changed.
	final fault = iota
	// transient: the server rolled back or never began the transaction. It can be retried.
	transient
	// unknown: a COMMIT may have succeeded. Any other statement had no effect, because the
	// transaction ends with its connection.
	unknown
)

// classify interprets a database error, and returns the error for the caller in case there
// is no further retry. Numbers below 8000 are MySQL's and MariaDB's; the others are TiDB's
// (pkg/errno of pingcap/tidb).
func classify(err error) (fault, error) {
	var we *wire.Error
	var me *mysql.MySQLError
	switch {
	case errors.Is(err, ErrNotApplied):
		return transient, err
	case errors.Is(err, ErrMaybeApplied):
		return unknown, err
	case errors.Is(err, ErrNoTable), errors.Is(err, ErrDuplicate):
		return final, withCode(wire.CodeInternal, "the database refused", err)
	case errors.As(err, &we), errors.Is(err, sql.ErrNoRows):
		return final, err
	case errors.Is(err, context.Canceled):
		return final, err
	case isDialError(err): // its timeout is a DeadlineExceeded too, but not the caller's
		return transient, withCode(wire.CodeUnavailable, "the database cannot be reached", err)
	case errors.Is(err, context.DeadlineExceeded):
		return final, withCode(wire.CodeTimeout, "timed out", err)
	case errors.As(err, &me):
		return classifyNumber(me)
	case errors.Is(err, mysql.ErrPktTooLarge):
		return final, withCode(wire.CodeTooLarge, "the data exceeds the server's max_allowed_packet", err)
	case errors.Is(err, driver.ErrBadConn): // guarantees that nothing was sent
		return transient, withCode(wire.CodeUnavailable, "the connection broke", err)
	case brokenConnection(err):
		return unknown, withCode(wire.CodeUnavailable, "the connection broke", err)
	}
	return unknown, withCode(wire.CodeInternal, "the database driver failed", err)
}

func isDialError(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}

func brokenConnection(err error) bool {
	var ne net.Error
	return errors.Is(err, mysql.ErrInvalidConn) || errors.Is(err, sql.ErrConnDone) || errors.Is(err, io.EOF) ||
		errors.Is(err, io.ErrUnexpectedEOF) || errors.As(err, &ne)
}

func classifyNumber(err *mysql.MySQLError) (fault, error) {
	// TiDB has no number for a full TiKV, only the generic one with either text.
	if err.Number == 1105 && (strings.Contains(err.Message, "disk full") || strings.Contains(err.Message, "disk_full")) {
		return final, withCode(wire.CodeDiskFull, "the database's disk is full", err)
	}
	if isAboutDamage(err) {
		return final, PageError("the database is damaged: %v", err)
	}
	// After KILL of a TiDB session, its locks may block writes to its objects for about 20 s.
	switch err.Number {
	case 1213, 1205, 1020, // deadlock, lock wait timeout, a row newer than the snapshot; on Galera also a failed certification or wsrep_sync_wait
		8002, 8005, 8022, 9007, // TiDB: write conflicts, and a transaction to retry
		8027, 8028, 8113, // TiDB: the schema changed or is not known just now
		8229, 1615: // TiDB: the transaction's locks expired; a statement must be prepared again
		return transient, withCode(wire.CodeUnavailable, "conflict with a concurrent transaction", err)
	case 1040, 1203, 1226, 1461, // too many connections or statements
		8001, 8175, 8176, 8252, 9003, 9008: // TiDB: memory, throttled, TiKV busy, store limit
		return transient, withCode(wire.CodeOverloaded, "the database is overloaded", err)
	case 9001, 9002, 9004, 9005, 9010, 9011, 1053, 1927: // PD, TiKV, regions; shutting down, connection killed
		return unknown, withCode(wire.CodeUnavailable, "the database does not answer", err)
	case 1047: // Galera: the node is joining, or has left the primary component
		return unknown, withCode(wire.CodeUnavailable, "the database's node is not ready", err)
	case 1105, 1180, 1317, 1969, 3024: // generic error, error at commit, interrupted, timed out
		return unknown, withCode(wire.CodeUnavailable, "the database failed", err)
	case 1290, 1836, 1792: // read-only: a former primary, or on purpose
		return transient, withCode(wire.CodeUnavailable, "the database is read-only", err)
	case 1021, 1114, 3, 1026, 28: // disk full, table full, error on write
		return final, withCode(wire.CodeDiskFull, "the database's disk is full", err)
	case 8025, 8004, 1153, 1118: // entry, transaction, packet, row too large
		return final, withCode(wire.CodeTooLarge, "the data exceeds the database's size limit", err)
	case 1044, 1045, 1142, 1143, 1227, 1698:
		return final, withCode(wire.CodeForbidden, "the database refuses this user", err)
	case unknownDatabase: // a caller would take ErrNotFound for an answer about its object
		return final, withCode(wire.CodeUnavailable, "the database has been dropped", err)
	case 1062: // expected only by the inserter
		return transient, withCode(wire.CodeInternal, "duplicate key", err)
	}
	return final, withCode(wire.CodeInternal, "the database refused", err)
}

func isAboutDamage(err *mysql.MySQLError) bool {
	switch err.Number {
	case 1034, 1194, 1195, 1712, 1877, 1932: // an index or a table is corrupt, or its file cannot be opened
		return true
	case 1030: // any error of the engine: a corrupt index, table or page, or a file that it has given up
		return engineDamage.MatchString(err.Message)
	}
	return false
}

var engineDamage = regexp.MustCompile(`\berror (126|127|180|192|194)\b`)

// unknownDatabase is the number of the error for a connection to a database that the server lacks.
const unknownDatabase = 1049

// whileOpening returns an ErrNotFound if a database has been missing from the start, and otherwise err.
func whileOpening(err error) error {
	if refusal, ok := errors.AsType[*mysql.MySQLError](err); ok && refusal.Number == unknownDatabase {
		return withCode(wire.CodeNotFound, "there is no such database", refusal)
	}
	return err
}

// withCode gives the caller a code and keeps the database's error in the chain.
func withCode(code wire.Code, op string, err error) error {
	return fmt.Errorf("%w: %w", wire.Errorf(code, "%s", op), err)
}
