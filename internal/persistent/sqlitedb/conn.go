package sqlitedb

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"io"
	"strings"
)

// conn is what database/sql takes for a connection. It has none of SQLite's: each read borrows one
// from the file, and each write waits for the file's writer. So it outlasts a reopening of the file.
type conn struct {
	slot *slot
	tx   *openTx // nil outside a transaction
}

var (
	_ driver.ConnBeginTx    = (*conn)(nil)
	_ driver.ExecerContext  = (*conn)(nil)
	_ driver.QueryerContext = (*conn)(nil)
	_ driver.Pinger         = (*conn)(nil)
)

// executor is a transaction or a snapshot.
type executor interface {
	driver.Tx
	exec(text string, args []driver.NamedValue) (driver.Result, error)
	query(text string, args []driver.NamedValue) (driver.Rows, error)
}

// openTx keeps the file open until it ends.
type openTx struct {
	executor
	conn *conn
	file *file
}

func (t *openTx) Commit() error {
	defer t.leave()
	return t.executor.Commit()
}

func (t *openTx) Rollback() error {
	defer t.leave()
	return t.executor.Rollback()
}

func (t *openTx) leave() {
	t.conn.tx = nil
	t.file.leave()
}

// BeginTx begins a snapshot, which only reads and lets writers go on, if opts asks for an isolation level.
func (c *conn) BeginTx(ctx context.Context, opts driver.TxOptions) (driver.Tx, error) {
	f, err := c.slot.enter()
	if err != nil {
		return nil, err
	}

	var begun executor
	if sql.IsolationLevel(opts.Isolation) == sql.LevelDefault {
		begun, err = f.writer.begin(ctx)
	} else {
		begun, err = beginSnapshot(f)
	}
	if err != nil {
		f.leave()
		return nil, err
	}

	c.tx = &openTx{executor: begun, conn: c, file: f}
	return c.tx, nil
}

func (c *conn) Begin() (driver.Tx, error) { return c.BeginTx(context.Background(), driver.TxOptions{}) }

func (c *conn) ExecContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Result, error) {
	if c.tx != nil {
		return c.tx.exec(text, args)
	}
	if strings.HasPrefix(text, "SELECT ") {
		found, err := c.QueryContext(ctx, text, args)
		if err != nil {
			return nil, err
		}
		return driver.ResultNoRows, found.Close()
	}

	tx, err := c.BeginTx(ctx, driver.TxOptions{})
	if err != nil {
		return nil, err
	}
	result, err := c.tx.exec(text, args)
	if err != nil {
		tx.Rollback()
		return nil, err
	}
	return result, tx.Commit()
}

func (c *conn) QueryContext(_ context.Context, text string, args []driver.NamedValue) (driver.Rows, error) {
	if c.tx != nil {
		return c.tx.query(text, args)
	}

	f, err := c.slot.enter()
	if err != nil {
		return nil, err
	}
	reader, err := f.borrowReader()
	if err != nil {
		f.leave()
		return nil, err
	}
	release := func() {
		f.returnReader(reader)
		f.leave()
	}

	found, err := reader.query(text, args)
	if err != nil {
		release()
		return nil, f.explain(err)
	}
	return &rows{Rows: found, explain: f.explain, release: release}, nil
}

func (c *conn) Ping(ctx context.Context) error {
	_, err := c.ExecContext(ctx, "SELECT 1", nil)
	return err
}

// Prepare does nothing, because the sessions keep their compiled statements.
func (c *conn) Prepare(text string) (driver.Stmt, error) { return statement{c, text}, nil }

func (c *conn) Close() error { return nil }

type statement struct {
	conn *conn
	text string
}

func (s statement) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	return s.conn.ExecContext(ctx, s.text, args)
}

func (s statement) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	return s.conn.QueryContext(ctx, s.text, args)
}

func (s statement) NumInput() int { return -1 }
func (s statement) Close() error  { return nil }

// database/sql prefers the methods with a context.
func (s statement) Exec([]driver.Value) (driver.Result, error) { return nil, driver.ErrSkip }
func (s statement) Query([]driver.Value) (driver.Rows, error)  { return nil, driver.ErrSkip }

// rows explains the errors of a result.
type rows struct {
	driver.Rows
	explain   func(error) error
	release   func() // may be nil
	hasFailed bool
}

func (r *rows) Next(dest []driver.Value) error {
	if err := r.Rows.Next(dest); err == io.EOF {
		return err
	} else if err != nil {
		r.hasFailed = true
		return r.explain(err)
	}

	// The driver gives an empty BLOB as nil, which a caller would take for NULL.
	for i, value := range dest {
		if blob, isBlob := value.([]byte); isBlob && blob == nil {
			dest[i] = []byte{}
		}
	}
	return nil
}

func (r *rows) Close() error {
	if r.release != nil {
		defer r.release()
	}

	err := r.Rows.Close()
	if r.hasFailed {
		return nil // SQLite repeats the error of Next
	}
	return r.explain(err)
}

// snapshot reads one state of the database.
type snapshot struct {
	file   *file
	reader *session
}

func beginSnapshot(f *file) (*snapshot, error) {
	reader, err := f.borrowReader()
	if err != nil {
		return nil, err
	}

	if err := reader.run("BEGIN DEFERRED"); err != nil {
		reader.close()
		return nil, f.explain(err)
	}
	return &snapshot{file: f, reader: reader}, nil
}

func (s *snapshot) exec(text string, args []driver.NamedValue) (driver.Result, error) {
	result, err := s.reader.exec(text, args)
	return result, s.file.explain(err)
}

func (s *snapshot) query(text string, args []driver.NamedValue) (driver.Rows, error) {
	found, err := s.reader.query(text, args)
	if err != nil {
		return nil, s.file.explain(err)
	}
	return &rows{Rows: found, explain: s.file.explain}, nil
}

func (s *snapshot) Commit() error { return s.Rollback() }

func (s *snapshot) Rollback() error {
	if s.reader.run("ROLLBACK") != nil {
		return s.reader.close()
	}

	s.file.returnReader(s.reader)
	return nil
}
