package state

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"sync"

	"github.com/framedb/framedb/client/wire"
)

// A snapshot consists of JSON lines: a header, one line per row, and a trailer with the
// number of rows. A missing trailer means that it is truncated.
//
//	{"framedb_snapshot":1,"index":42,"tables":{"clusters":40}}
//	{"t":"clusters","r":{…}}
//	{"end":1}
const snapshotVersion = 1

type snapshotHeader struct {
	Version int                   `json:"framedb_snapshot"`
	Index   uint64                `json:"index"`
	Tables  map[wire.Table]uint64 `json:"tables"`
}

type snapshotLine struct {
	Table string          `json:"t,omitempty"`
	Row   json.RawMessage `json:"r,omitempty"`
	End   *int            `json:"end,omitempty"`
}

// snapshotTables are the tables that a snapshot holds, in this order: clusters
// before the mappings that count towards them. Counters and loads are derived.
// An empty table leaves no trace, so agents that lack it can read the snapshot.
var snapshotTables = []string{
	string(wire.TableNodes), string(wire.TableClusters), string(wire.TableInstances),
	string(wire.TablePersistent), string(wire.TableMappings), string(wire.TableIngestions),
	tableSecrets, tableCameras, tableLeftovers, tableGroups, tableHandovers, tableFeatures, tableRecordedStages, tableCopies, tableTokens, tableRequests,
}

// Snapshot captures the current state. Writing the snapshot does not block Apply.
func (s *State) Snapshot() io.WriterTo { return snapshot{s.View()} }

type snapshot struct{ view *View }

func (s snapshot) WriteTo(w io.Writer) (int64, error) {
	counted := &countingWriter{w: w}
	buf := bufio.NewWriterSize(counted, 256<<10)
	enc := json.NewEncoder(buf)
	header := snapshotHeader{Version: snapshotVersion, Index: s.view.Index(), Tables: map[wire.Table]uint64{}}
	for _, t := range wire.Tables {
		header.Tables[t] = s.view.peekCounter(countTable(t))
	}
	if err := enc.Encode(header); err != nil {
		return counted.n, err
	}
	rows := 0
	for _, table := range snapshotTables {
		for row := range s.view.allRows(table) {
			if err := writeRow(buf, enc, table, row); err != nil {
				return counted.n, err
			}
			rows++
		}
	}
	if err := enc.Encode(snapshotLine{End: &rows}); err != nil {
		return counted.n, err
	}
	err := buf.Flush()
	return counted.n, err
}

// mappingLine is the prefix of a line that holds a mapping.
const mappingLine = `{"t":"mappings","r":`

// writeRow writes one line to buf, which must be enc's writer. Mappings take a fast path,
// since there can be a million.
func writeRow(buf *bufio.Writer, enc *json.Encoder, table string, row any) error {
	m, ok := row.(*wire.Mapping)
	if !ok {
		return enc.Encode(snapshotLine{Table: table, Row: encode(row)})
	}
	line := append(m.AppendJSON(append(buf.AvailableBuffer(), mappingLine...)), "}\n"...)
	_, err := buf.Write(line)
	return err
}

type countingWriter struct {
	w io.Writer
	n int64
}

func (c *countingWriter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.n += int64(n)
	return n, err
}

// allRows yields every row of a table by primary key, without watching.
func (v *View) allRows(table string) iter.Seq[any] {
	return func(yield func(any) bool) {
		if table == string(wire.TableMappings) {
			for row := range v.mappings().from("") {
				if !yield(row) {
					return
				}
			}
			return
		}
		it, err := v.txn.Get(table, byID)
		must(err)
		for row := it.Next(); row != nil; row = it.Next() {
			if !yield(row) {
				return
			}
		}
	}
}

// Restore replaces the state by a snapshot. Open watches and subscriptions are
// woken, and subscriptions start over. On an error the state stays as it was.
func (s *State) Restore(r io.Reader) error {
	lines := &lineReader{r: bufio.NewReaderSize(r, 256<<10)}
	var header snapshotHeader
	if err := lines.decode(&header); err != nil {
		return fmt.Errorf("snapshot header: %w", err)
	}
	if header.Version != snapshotVersion {
		return fmt.Errorf("snapshot has version %d; this agent reads %d: upgrade it", header.Version, snapshotVersion)
	}
	fresh := newDB()
	t := newTx(fresh)
	t.begin(header.Index)
	t.writable.floor = header.Index
	if err := t.restoreRows(lines); err != nil {
		t.txn.Abort()
		return err
	}
	clear(t.touched)
	t.commit()
	t = newTx(fresh)
	t.begin(header.Index)
	for table, index := range header.Tables {
		t.set(countTable(table), index)
	}
	t.commit()
	old := s.tables.Swap(&tables{db: fresh, replaced: make(chan struct{})})
	s.events.reset(header.Index)
	close(old.replaced)
	return nil
}

// restoreBatch is the batch size of Restore. One batch is decoded while the previous one
// is inserted; each step takes about half of the time.
const restoreBatch = 512

// decoded is a batch of snapshot rows. err ends the stream, and is errLastRow on success.
type decoded struct {
	rows []tableRow
	err  error
}

type tableRow struct {
	table string
	row   any
}

// lineReader reads a snapshot line by line.
type lineReader struct {
	r    *bufio.Reader
	long []byte // holds a line that is longer than r's buffer
}

// next returns the next line, which is valid until the next call.
func (l *lineReader) next() ([]byte, error) {
	line, err := l.r.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		l.long = append(l.long[:0], line...)
		for errors.Is(err, bufio.ErrBufferFull) {
			line, err = l.r.ReadSlice('\n')
			l.long = append(l.long, line...)
		}
		line = l.long
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return line, err
}

func (l *lineReader) decode(to any) error {
	line, err := l.next()
	if err != nil {
		return err
	}
	return json.Unmarshal(line, to)
}

func (t *tx) restoreRows(lines *lineReader) error {
	parts, stop := make(chan decoded, 4), make(chan struct{})
	var decoder sync.WaitGroup
	defer decoder.Wait() // the reader must not be used after returning
	defer close(stop)
	decoder.Go(func() {
		for n := 0; ; {
			part := decodeRows(lines, n)
			n += len(part.rows)
			select {
			case parts <- part:
			case <-stop:
				return
			}
			if part.err != nil {
				return
			}
		}
	})
	rs := restorer{tx: t, clusters: map[wire.ClusterName]*wire.Cluster{}}
	for n := 0; ; {
		part := <-parts
		for _, r := range part.rows {
			if err := rs.row(r); err != nil {
				return fmt.Errorf("snapshot row %d of %q: %w", n, r.table, err)
			}
			n++
		}
		if errors.Is(part.err, errLastRow) {
			return nil
		}
		if part.err != nil {
			return part.err
		}
	}
}

// errLastRow marks the regular end of a snapshot.
var errLastRow = errors.New("end of snapshot")

// decodeRows decodes the next batch. n is the number of rows read so far.
func decodeRows(lines *lineReader, n int) (part decoded) {
	for len(part.rows) < restoreBatch {
		at := n + len(part.rows)
		text, err := lines.next()
		if err == nil {
			if m, plain := plainMapping(text); plain {
				part.rows = append(part.rows, tableRow{string(wire.TableMappings), m})
				continue
			}
		}
		var line snapshotLine
		if err == nil {
			err = json.Unmarshal(text, &line)
		}
		if err != nil {
			part.err = fmt.Errorf("snapshot is truncated after row %d: %w", at, err)
			return part
		}
		if line.End != nil {
			if part.err = errLastRow; *line.End != at {
				part.err = fmt.Errorf("snapshot has %d rows, its trailer says %d", at, *line.End)
			}
			return part
		}
		read, known := rowReaders[line.Table]
		if !known {
			part.err = fmt.Errorf("snapshot row %d of %q: the table is unknown to this agent: upgrade it", at, line.Table)
			return part
		}
		row, err := read(line.Row)
		if err != nil {
			part.err = fmt.Errorf("snapshot row %d of %q: %w", at, line.Table, err)
			return part
		}
		part.rows = append(part.rows, tableRow{line.Table, row})
	}
	return part
}

// plainMapping is the fast path for a mapping line exactly as writeRow writes it.
func plainMapping(line []byte) (*wire.Mapping, bool) {
	row, ok := bytes.CutPrefix(line, []byte(mappingLine))
	if !ok {
		return nil, false
	}
	if row, ok = bytes.CutSuffix(row, []byte("}\n")); !ok {
		return nil, false
	}
	m, plain := wire.ReadMapping(row)
	return &m, plain
}

// rowReaders decode the rows of each table that is in a snapshot.
var rowReaders = map[string]func(json.RawMessage) (any, error){
	string(wire.TableNodes):      readRow[wire.Node],
	string(wire.TableClusters):   readRow[wire.Cluster],
	string(wire.TableInstances):  readRow[wire.Instance],
	string(wire.TablePersistent): readRow[wire.PersistentInstance],
	string(wire.TableMappings):   readRow[wire.Mapping],
	string(wire.TableIngestions): readRow[wire.Ingestion],
	tableCopies:                  readRow[Copies],
	tableTokens:                  readRow[wire.TokenWithValue],
	tableSecrets:                 readRow[Secret],
	tableCameras:                 readRow[camera],
	tableLeftovers:               readRow[Leftover],
	tableGroups:                  readRow[Group],
	tableHandovers:               readRow[Handover],
	tableFeatures:                readRow[features],
	tableRecordedStages:          readRow[wire.RecordedStage],
	tableRequests:                readRow[request],
}

func readRow[T any](raw json.RawMessage) (any, error) {
	row := new(T)
	return row, json.Unmarshal(raw, row)
}

// restorer inserts snapshot rows. It never reads its own writes: see tx.
type restorer struct {
	*tx
	clusters map[wire.ClusterName]*wire.Cluster
	last     wire.SourceID // the source of the previous mapping; mappings are sorted by source
}

// row inserts a row unchanged and updates the derived counters and loads.
func (rs *restorer) row(r tableRow) error {
	switch row := r.row.(type) {
	case *wire.Cluster:
		rs.clusters[row.Name] = row
		rs.insert(tableLoads, &load{Cluster: row.Name, NodeTag: row.NodeTag, Closed: row.Status.Phase == wire.PhaseRemoving})
	case *wire.Mapping:
		c, ok := rs.clusters[row.Cluster]
		if !ok {
			return fmt.Errorf("mapping refers to unknown cluster %q", row.Cluster)
		}
		if row.Source < rs.last {
			return fmt.Errorf("source %q is out of order after %q", row.Source, rs.last)
		}
		if row.Cluster = c.Name; row.NodeTag == c.NodeTag { // share the strings to save memory
			row.NodeTag = c.NodeTag
		}
		rs.addLoad(row.Cluster, 1)
		rs.count(countMappings, 1)
		if row.Source != rs.last {
			rs.count(countSources, 1)
		}
		rs.last = row.Source
		rs.writable.put(nil, row)
		return nil
	case *request:
		rs.count(countRequests, 1)
		rs.count(countRequestBytes, len(row.Result.Value))
	}
	return rs.txn.Insert(r.table, r.row)
}
