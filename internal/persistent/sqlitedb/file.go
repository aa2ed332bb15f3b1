package sqlitedb

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"
)

// maxIdleReaders is how many connections for reads stay open. Each has a cache; see readerSettings.
const maxIdleReaders = 8

// file is an open database. It has one connection that writes, and one for each read in progress.
// The writer stays open until Suspend, because the close of the last connection checkpoints and deletes the WAL.
type file struct {
	path   string
	space  *space
	writer *writer

	users sync.WaitGroup
	// closing ends a check, which may take minutes.
	closing   context.Context
	endChecks context.CancelFunc

	mu       sync.Mutex
	isClosed bool       // guarded by mu
	idle     []*session // guarded by mu
	damage   error      // guarded by mu

	// These serve Suspend, and are guarded by mu. A suspended file has no connections.
	userCount            int
	wasUsed, isSuspended bool
	changedAt            time.Time
	resumeErr            error
}

func openFile(path string) (*file, error) {
	f := &file{path: path, changedAt: time.Now()}

	var err error
	if f.space, err = openSpace(path); err != nil {
		return nil, f.explain(err)
	}

	session, err := openSession(path, writerSettings)
	if err != nil {
		f.space.close()
		return nil, f.explain(err)
	}

	f.space.reserveLog()
	f.writer = &writer{file: f, session: session}
	f.closing, f.endChecks = context.WithCancel(context.Background())
	return f, nil
}

// isInPlace is false after the file or a folder above it was moved, replaced or unmounted.
func (f *file) isInPlace() bool {
	now, err := os.Stat(f.path)
	return err == nil && os.SameFile(now, f.space.opened)
}

// errGone says that a file is being closed, or that its path leads to another one.
var errGone = errors.New("the database is closed")

// enter keeps the file open until leave.
//
// Errors: errGone, or SQLite's for a file that cannot be resumed.
func (f *file) enter() error {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.isClosed {
		return errGone
	}
	if f.isSuspended {
		f.resumeErr = f.resumeLocked()
	}
	if f.resumeErr != nil {
		return f.resumeErr
	}

	f.users.Add(1)
	f.userCount++
	f.wasUsed = true
	return nil
}

func (f *file) leave() {
	f.mu.Lock()
	f.userCount--
	f.mu.Unlock()

	f.users.Done()
}

func (f *file) close() (err error) {
	f.mu.Lock()
	f.isClosed = true
	f.mu.Unlock()

	f.endChecks()
	f.users.Wait()

	if !f.isSuspended {
		err = f.closeSessions()
	}
	return errors.Join(err, f.space.close())
}

// closeSessions requires that the file has no users.
func (f *file) closeSessions() (err error) {
	for _, reader := range f.idle {
		err = errors.Join(err, reader.close())
	}
	f.idle = nil
	return errors.Join(err, f.writer.session.close())
}

// borrowReader returns a connection that only the caller uses, until returnReader.
func (f *file) borrowReader() (*session, error) {
	f.mu.Lock()
	if last := len(f.idle) - 1; last >= 0 {
		defer f.mu.Unlock()

		reader := f.idle[last]
		f.idle = f.idle[:last]
		return reader, nil
	}
	f.mu.Unlock()

	return f.openReader()
}

func (f *file) openReader() (*session, error) {
	if !f.isInPlace() {
		return nil, errClosed() // the path leads to another database
	}

	reader, err := openSession(f.path, readerSettings)
	return reader, f.explain(err)
}

func (f *file) returnReader(reader *session) {
	f.mu.Lock()
	isKept := len(f.idle) < maxIdleReaders
	if isKept {
		f.idle = append(f.idle, reader)
	}
	f.mu.Unlock()

	if !isKept {
		reader.close()
	}
}

// check reads each page that is in use. It takes a new connection, which has no page in its cache.
func (f *file) check(ctx context.Context, pragma string) error {
	reader, err := f.openReader()
	if err != nil {
		return err
	}
	defer reader.close()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(f.closing, cancel)()

	rows, err := reader.conn.QueryContext(ctx, "PRAGMA "+pragma+"(1)", nil)
	if err != nil {
		return f.explain(err)
	}
	defer rows.Close()

	verdict := make([]driver.Value, 1)
	if err := rows.Next(verdict); err != nil {
		return f.explain(err)
	}
	if verdict[0] != "ok" {
		text := fmt.Sprint(verdict[0]) // its first line only names the database
		return f.noteDamage(fmt.Errorf("a page is wrong (%q)", text[strings.LastIndex(text, "\n")+1:]))
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	f.damage = nil
	return nil
}

// noteDamage returns the error for callers, and remembers the first one.
func (f *file) noteDamage(cause error) error {
	err := errDamaged(f.path, cause)

	f.mu.Lock()
	defer f.mu.Unlock()
	if f.damage == nil {
		f.damage = err
	}
	return err
}

func (f *file) knownDamage() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.damage
}
