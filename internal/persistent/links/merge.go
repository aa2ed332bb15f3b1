package links

import (
	"context"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/glob"
	"github.com/framedb/framedb/internal/lib/hang"
	"github.com/framedb/framedb/internal/lib/listing"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

const (
	// rowsTogether is how many rows a scan reads or writes at once.
	rowsTogether = 2000
	// flushEvery is how long a row may wait for others, while a job may be waiting for it.
	flushEvery = 200 * time.Millisecond
	// settleTime is how long a file must have been unchanged to count as written.
	settleTime = 2 * time.Second
	// maxUnsettled bounds the memory of the files that wait for that.
	maxUnsettled = 50_000
	// maxExamples is how many names a report has for each reason to leave one out.
	maxExamples = 10
)

// merge is one scan of a directory of a link. It compares the sorted walk with the sorted rows, and
// writes only the differences. It holds one page of each.
type merge struct {
	link   *link
	tree   tree
	watch  *hang.Watch
	tables bodies.LinkTables
	ctx    context.Context // of the scan, because a visitor gets none
	prefix string
	// request has the files, and shapes leftOutAsAsked, which the caller gets in place of the report's list.
	request        wire.ScanLinks
	leftOutAsAsked []wire.LeftOut
	// progress gets the files and bytes so far, and the first witnesses.
	progress func(files, bytes int64, witnesses []string) error

	// rows has the stored rows that the walk has not passed, up to the key next.
	rows       []bodies.LinkedFile
	next       string
	isLastPage bool
	// kept has the names that could not be examined, and that the rows have not passed yet.
	kept []string

	puts      []bodies.LinkedFile
	changes   []bodies.LinkedFile // whose ctimes are not the stored ones
	deletes   []objects.Key
	flushedAt time.Time
	unsettled []unsettledFile

	report wire.LinkScan
	// formerFiles and formerBytes count the rows that were there before.
	formerFiles, formerBytes int64
	witnesses                []string
}

var _ visitor = (*merge)(nil)

// unsettledFile has changed a moment ago, and may still be written.
type unsettledFile struct {
	file
	former *bodies.LinkedFile // nil for a new file
}

func (m *merge) run(dir string) error {
	m.flushedAt = time.Now()

	err := m.tree.walk(m.ctx, dir, m)
	if err == nil {
		_, err = m.passRows("\xff") // no key has this byte
	}
	if err == nil {
		err = m.settle()
	}

	m.report.Ended = time.Now().UTC().Truncate(time.Millisecond)
	return err
}

func (m *merge) files() glob.Pattern { return m.link.filesOf(m.request) }

func (m *merge) visit(f file) error {
	if !m.files().Match(f.name) {
		return nil
	}

	row := m.link.rowOf(f)
	former, err := m.passRows(row.Key)
	if err != nil {
		return err
	}

	now := time.Now()
	switch {
	case former != nil && isSameRow(*former, row):
		m.count(row)
		m.noteCtime(row, former)
	case f.etag == "" && now.Sub(time.UnixMicro(f.modified)).Abs() < settleTime:
		if former != nil {
			former = new(*former) // or it would hold its whole page
		}
		m.unsettled = append(m.unsettled, unsettledFile{f, former})
	default:
		m.put(row, former)
	}

	if len(m.unsettled) >= maxUnsettled {
		return m.settle()
	}
	if max(len(m.puts), len(m.changes)) >= rowsTogether || now.Sub(m.flushedAt) >= flushEvery {
		return m.flush()
	}
	return nil
}

// passRows deletes the rows before a key, and returns the row of that key, if there is one.
func (m *merge) passRows(key objects.Key) (*bodies.LinkedFile, error) {
	for {
		if err := m.fillRows(); err != nil || len(m.rows) == 0 || m.rows[0].Key > key {
			return nil, err
		}

		row := &m.rows[0]
		m.rows = m.rows[1:]
		if !m.files().Match(m.link.nameOf(row.Key)) {
			continue
		}

		m.formerFiles++
		m.formerBytes += row.Size

		switch {
		case row.Key == key:
			return row, nil
		case m.isKept(row.Key):
			m.count(*row)
		default:
			m.delete(row.Key)
		}
	}
}

// fillRows reads the next page before it writes anything, so that it never meets a row of this scan.
func (m *merge) fillRows() error {
	if len(m.rows) > 0 || m.isLastPage {
		return nil
	}

	err := m.watch.Aside(func() (err error) {
		m.rows, err = m.tables.Files(m.ctx, m.link.id(), m.prefix, m.next, rowsTogether)
		return err
	})
	if m.isLastPage = len(m.rows) < rowsTogether; !m.isLastPage {
		m.next = string(m.rows[len(m.rows)-1].Key) + "\x00"
	}

	if err == nil && len(m.deletes) >= rowsTogether {
		err = m.flush()
	}
	return err
}

func (m *merge) keep(name string) { m.kept = append(m.kept, m.link.Folder+name) }

// isKept must get its keys in order. It forgets the names that they have passed.
func (m *merge) isKept(key objects.Key) bool {
	for len(m.kept) > 0 && listing.Beyond(m.kept[0]) <= string(key) {
		m.kept = m.kept[1:]
	}

	// The names are sorted, except that a directory may follow the names that begin with its own.
	for _, name := range m.kept {
		if string(key) == name || strings.HasPrefix(string(key), name+"/") {
			return true
		}
	}
	return false
}

func (m *merge) put(row bodies.LinkedFile, former *bodies.LinkedFile) {
	m.puts = append(m.puts, row)
	m.count(row)
	m.noteCtime(row, former)

	if former != nil {
		m.report.Changed++
	} else {
		m.report.Added++
	}
}

// noteCtime counts no file as changed. Only a job that compares its bytes can tell.
func (m *merge) noteCtime(row bodies.LinkedFile, former *bodies.LinkedFile) {
	var stored int64
	if former != nil {
		stored = former.Changed
	}

	if row.Changed != stored {
		m.changes = append(m.changes, row)
	}
}

func (m *merge) delete(key objects.Key) {
	m.deletes = append(m.deletes, key)
	m.report.Gone++
}

// count counts a file that listings will show. Each has the same chance to become a witness.
func (m *merge) count(row bodies.LinkedFile) {
	m.report.Files++
	m.report.Bytes += row.Size

	if len(m.witnesses) < maxWitnesses {
		m.witnesses = append(m.witnesses, m.link.nameOf(row.Key))
	} else if i := rand.Int64N(m.report.Files); i < maxWitnesses {
		m.witnesses[i] = m.link.nameOf(row.Key)
	}
}

func (m *merge) leaveOut(name string, why wire.LeftOutReason) {
	if !concerns(m.files(), name, why) {
		return
	}

	m.report.LeftOut = withLeftOut(m.report.LeftOut, name, why, true)
	m.leftOutAsAsked = withLeftOut(m.leftOutAsAsked, name, why, maySelect(m.request, m.link.Folder+name, why))
}

// exampleOf escapes what is not printable, and shortens a long name in its middle.
func exampleOf(name string) string {
	const longest = 200

	quoted := strconv.QuoteToGraphic(name)
	name = quoted[1 : len(quoted)-1]
	if len(name) > longest {
		name = strings.ToValidUTF8(name[:longest/2]+"…"+name[len(name)-longest/2:], "")
	}
	return name
}

func (m *merge) flush() error {
	return m.watch.Aside(func() error {
		err := m.progress(m.report.Files, m.report.Bytes, m.witnesses)
		if err == nil { // first, so that no job takes a new file without its ctime
			err = m.tables.PutChanges(m.ctx, m.link.id(), m.changes)
		}
		if err == nil {
			err = m.tables.PutFiles(m.ctx, m.link.id(), m.puts)
		}
		if err == nil {
			err = m.tables.DeleteFiles(m.ctx, m.link.id(), m.deletes)
		}

		m.puts, m.changes, m.deletes, m.flushedAt = m.puts[:0], m.changes[:0], m.deletes[:0], time.Now()
		return err
	})
}

// settle looks at each file again that had just changed, once it is old enough. It leaves out those
// that have changed again.
func (m *merge) settle() error {
	if err := m.flush(); err != nil || len(m.unsettled) == 0 {
		return err
	}

	var newest int64
	for _, f := range m.unsettled {
		newest = max(newest, f.modified)
	}
	m.watch.Aside(func() error {
		retry.Sleep(m.ctx, min(time.Until(time.UnixMicro(newest).Add(settleTime)), settleTime))
		return nil
	})

	for _, f := range m.unsettled {
		now, err := m.tree.stat(m.ctx, f.name)
		switch {
		case m.ctx.Err() != nil:
			return m.ctx.Err()
		case err == nil && now.hasStampOf(f.file):
			m.put(m.link.rowOf(now), f.former)
			continue
		case err == nil:
			m.leaveOut(f.name, wire.LeftOutBeingWritten)
		case err != errMissing:
			m.leaveOut(f.name, wire.LeftOutUnreadable)
			if f.former != nil {
				m.count(*f.former)
			}
			continue
		}

		if f.former != nil {
			m.delete(f.former.Key)
		}
	}

	m.unsettled = nil
	return m.flush()
}
