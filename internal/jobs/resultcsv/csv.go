// Package resultcsv makes one CSV file of a job's results, for the command line and the results route.
//
// The header names the fields of all results, so the rows wait in a file until the last result is known.
// Python's export writes the same text. client/testdata/csv.json has the cases of both.
package resultcsv

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/forms"
)

// maxColumns is the most that spreadsheets open.
const maxColumns = 16384

// byteOrderMark tells Excel that a file is UTF-8. A file of ASCII lacks it, because some programs take it for text.
const byteOrderMark = "\uFEFF"

var (
	earlierJobs = regexp.MustCompile(`^(?:results/[^/]+/)+`)
	// A spreadsheet computes a text that begins so. Some skip spaces and NULs first, and some take the wide forms too.
	formula     = regexp.MustCompile(`^(?:[\t\r\n]|[ \x00]*[=+\-@＝＋－＠])`)
	plainNumber = regexp.MustCompile(`^[-+](?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)(?:[eE][-+]?[0-9]+)?$`)
)

// Result is a result of a job.
type Result struct {
	// Bucket is empty unless the job is on a set.
	Bucket wire.FrameDBID
	// Key is that of the input, as the job's program sees it.
	Key string
	// IsFile says that Key is a path below a directory, and so never the result of an earlier job.
	IsFile      bool
	ContentType string
	Body        io.Reader
}

// Table collects rows. Its memory does not grow with their number.
type Table struct {
	// KeepFormulas turns off the apostrophe before a text that a spreadsheet would compute. Set it before Add.
	KeepFormulas bool
	escaped      int

	file     io.ReadWriteSeeker
	spool    *bufio.Writer // has the cells and the length of each row, and then its text
	splitter splitter

	names    []string // as cells
	columns  map[string]int
	needsBOM bool
}

// New returns a table that keeps its rows in an empty file.
func New(file io.ReadWriteSeeker) *Table {
	return &Table{
		file: file, spool: bufio.NewWriterSize(file, 64<<10),
		splitter: splitter{tuples: map[int]bool{}}, columns: map[string]int{},
	}
}

// Add appends the rows of a result.
//
// Errors: ErrInvalidArgument if the result cannot be a row; those of its Body and of the file.
func (t *Table) Add(result Result) error {
	origin := originOf(result)
	for _, field := range origin {
		t.column(field.Name) // also for a result without rows
	}

	err := t.splitter.split(result.ContentType, result.Body, func(r row) error { return t.addRow(joined(origin, r)) })
	if _, isUnfit := errors.AsType[unfitError](err); isUnfit {
		return wire.Errorf(wire.CodeInvalidArgument,
			"the result for %.400q cannot be written as CSV: %v; read it with Python's job.export or job.results", result.Key, err)
	}
	return err
}

func originOf(result Result) row {
	var origin row
	if result.Bucket != "" {
		origin = append(origin, forms.Field{Name: "bucket", Value: forms.Quote(string(result.Bucket))})
	}
	origin = append(origin, forms.Field{Name: "key", Value: forms.Quote(result.Key)})

	if earlier := earlierJobs.FindString(result.Key); earlier != "" && !result.IsFile {
		origin = append(origin, forms.Field{Name: "first_key", Value: forms.Quote(result.Key[len(earlier):])})
	}
	return origin
}

func (t *Table) column(name string) int {
	at, found := t.columns[name]
	if !found {
		at = len(t.names)
		t.columns[name], t.names = at, append(t.names, t.textCell(name))
	}
	return at
}

func (t *Table) addRow(r row) error {
	cells := make([]string, len(t.names))
	for _, field := range r {
		at := t.column(field.Name)
		if at >= maxColumns {
			return unfitError{fmt.Errorf("with its field %.100q, there are more than %d columns", field.Name, maxColumns)}
		}

		if at == len(cells) {
			cells = append(cells, "")
		}
		cells[at] = t.cellOf(field.Value)
	}

	line := strings.Join(cells, ",")
	t.needsBOM = t.needsBOM || !isASCII(line)

	t.spool.Write(binary.AppendUvarint(binary.AppendUvarint(nil, uint64(len(cells))), uint64(len(line))))
	_, err := t.spool.WriteString(line) // it repeats an earlier error
	return err
}

// WriteCSV writes the header and all rows. No result may be added afterwards.
func (t *Table) WriteCSV(w io.Writer) error {
	if err := t.spool.Flush(); err != nil {
		return err
	}
	if _, err := t.file.Seek(0, io.SeekStart); err != nil {
		return err
	}

	in, out := bufio.NewReaderSize(t.file, 64<<10), bufio.NewWriterSize(w, 64<<10)
	out.WriteString(t.header()) // a later call repeats the error
	for {
		cells, err := binary.ReadUvarint(in)
		if errors.Is(err, io.EOF) {
			return out.Flush()
		}
		if err == nil {
			err = copyRow(out, in, len(t.names)-int(cells))
		}
		if err != nil {
			return err
		}
	}
}

func (t *Table) header() string {
	t.column("key")

	line := strings.Join(t.names, ",") + "\r\n"
	if t.needsBOM || !isASCII(line) {
		return byteOrderMark + line
	}
	return line
}

// copyRow adds empty cells for the columns that later rows have brought.
func copyRow(out *bufio.Writer, in *bufio.Reader, missing int) error {
	length, err := binary.ReadUvarint(in)
	if err != nil {
		return err
	}
	if _, err := io.CopyN(out, in, int64(length)); err != nil {
		return err
	}

	_, err = out.WriteString(strings.Repeat(",", missing) + "\r\n")
	return err
}

func (t *Table) cellOf(value json.RawMessage) string {
	switch value[0] {
	case 'n':
		return ""
	case '"':
		var text string
		json.Unmarshal(value, &text) // it is valid
		return t.textCell(text)
	}
	return quoted(string(bytes.ToValidUTF8(value, []byte("\uFFFD"))))
}

// Escaped returns how many cells have got an apostrophe.
func (t *Table) Escaped() int { return t.escaped }

func (t *Table) textCell(text string) string {
	if !t.KeepFormulas && formula.MatchString(text) && !plainNumber.MatchString(text) {
		t.escaped++
		text = "'" + text
	}
	return quoted(text)
}

// quoted also protects semicolons and tabs, at which spreadsheets may begin another cell.
func quoted(text string) string {
	if !strings.ContainsAny(text, "\",;\t\r\n") {
		return text
	}
	return `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
}

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(c rune) bool { return c >= utf8.RuneSelf })
}
