package sqlitedb

import (
	"context"
	"database/sql/driver"
	"errors"
	"hash/crc32"
	"net/url"
	"sync"

	"modernc.org/sqlite"
)

// The settings of connections. A negative cache_size is in KiB.
const (
	// Temporary data stays in memory, so that a savepoint needs no space on a disk.
	commonSettings = "PRAGMA busy_timeout = 5000; PRAGMA temp_store = MEMORY; "
	readerSettings = "PRAGMA cache_size = -512; PRAGMA query_only = ON"
	// The limit shrinks a WAL that a long read has let grow, down to logReserve. The SELECT creates the WAL.
	writerSettings = "PRAGMA cache_size = -2048; PRAGMA synchronous = FULL; PRAGMA journal_size_limit = 6291456; " +
		"SELECT 1 FROM sqlite_schema LIMIT 1"
)

const (
	// maxStatements is how many compiled statements a connection keeps.
	maxStatements = 64
	// maxKeptText is the length above which a statement has its values in its text, and does not recur.
	maxKeptText = 4 << 10
)

// engine sets SQLite up once for the process.
var engine = sync.OnceValues(func() (*sqlite.Driver, error) {
	// A process loses its POSIX locks when it closes any descriptor of the file.
	if _, err := sqlite.OFDLocking(true); err != nil && !errors.Is(err, sqlite.ErrOFDLockingUnavailable) {
		return nil, err
	}
	if err := registerChecksums(); err != nil {
		return nil, err
	}

	d := &sqlite.Driver{}
	return d, d.RegisterDeterministicScalarFunction("crc32", 1, func(_ *sqlite.FunctionContext, args []driver.Value) (driver.Value, error) {
		data, _ := args[0].([]byte)
		return int64(crc32.ChecksumIEEE(data)), nil
	})
})

// session is a connection to SQLite, with its compiled statements. It is not safe for concurrent use.
// Its calls take no context, because an interrupt would roll back the transactions of others.
type session struct {
	conn       connection
	statements map[string]compiled
}

type connection interface {
	driver.Conn
	driver.ExecerContext
	driver.QueryerContext
}

type compiled interface {
	driver.Stmt
	driver.StmtExecContext
	driver.StmtQueryContext
}

// openSession never creates a file.
func openSession(path, settings string) (*session, error) {
	d, err := engine()
	if err != nil {
		return nil, err
	}

	name := url.URL{Scheme: "file", Path: path, RawQuery: "mode=rw&vfs=" + checksumVFS}
	opened, err := d.Open(name.String())
	if err != nil {
		return nil, err
	}

	s := &session{conn: opened.(connection), statements: map[string]compiled{}}
	if _, err := s.conn.ExecContext(context.Background(), commonSettings+settings, nil); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *session) close() error {
	s.forgetStatements()
	return s.conn.Close()
}

func (s *session) forgetStatements() {
	for _, statement := range s.statements {
		statement.Close()
	}
	clear(s.statements)
}

func (s *session) compile(text string) (compiled, error) {
	if known := s.statements[text]; known != nil {
		return known, nil
	}
	if len(s.statements) == maxStatements {
		s.forgetStatements()
	}

	statement, err := s.conn.Prepare(text)
	if err != nil {
		return nil, err
	}
	s.statements[text] = statement.(compiled)
	return s.statements[text], nil
}

func (s *session) exec(text string, args []driver.NamedValue) (driver.Result, error) {
	if len(text) > maxKeptText {
		return s.conn.ExecContext(context.Background(), text, asBlobs(args))
	}

	statement, err := s.compile(text)
	if err != nil {
		return nil, err
	}
	return statement.ExecContext(context.Background(), asBlobs(args))
}

// run executes a statement without arguments and results.
func (s *session) run(text string) error {
	_, err := s.exec(text, nil)
	return err
}

// query returns rows that must be closed before the session's next call.
func (s *session) query(text string, args []driver.NamedValue) (driver.Rows, error) {
	if len(text) > maxKeptText {
		return s.conn.QueryContext(context.Background(), text, asBlobs(args))
	}

	statement, err := s.compile(text)
	if err != nil {
		return nil, err
	}
	return statement.QueryContext(context.Background(), asBlobs(args))
}

// size returns the bytes that the database has with the open transaction.
func (s *session) size() (int64, error) {
	rows, err := s.query("PRAGMA page_count", nil)
	if err != nil {
		return 0, err
	}
	defer rows.Close()

	row := make([]driver.Value, 1)
	if err := rows.Next(row); err != nil {
		return 0, err
	}
	pages, _ := row[0].(int64)
	return pages * pageSize, nil
}

// asBlobs binds each string as a BLOB, which all columns are. No TEXT equals a BLOB, and no error says so.
func asBlobs(args []driver.NamedValue) []driver.NamedValue {
	for i := range args {
		if text, isText := args[i].Value.(string); isText {
			args[i].Value = []byte(text)
		}
	}
	return args
}
