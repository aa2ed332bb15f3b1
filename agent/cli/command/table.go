package command

import (
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	"github.com/framedb/framedb/client/wire"
)

// Table prints columns for people, as kubectl does.
type Table struct{ w *tabwriter.Writer }

func NewTable(out io.Writer, header ...string) *Table {
	t := &Table{tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)}
	if len(header) > 0 {
		t.line(header)
	}
	return t
}

// Row adds a row; an empty cell is shown as "-".
func (t *Table) Row(cells ...any) {
	row := make([]string, len(cells))
	for i, c := range cells {
		if row[i] = Printable(fmt.Sprint(c)); row[i] == "" {
			row[i] = "-"
		}
	}
	t.line(row)
}

// Printable escapes control characters, so that text from a program cannot command the
// terminal or forge a row.
func Printable(text string) string {
	var b strings.Builder
	for _, c := range text {
		if unicode.IsControl(c) || unicode.Is(unicode.Bidi_Control, c) {
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(c), "'"))
		} else {
			b.WriteRune(c)
		}
	}
	return b.String()
}

func (t *Table) line(cells []string) { fmt.Fprintln(t.w, strings.Join(cells, "\t")) }

func (t *Table) Flush() { t.w.Flush() }

// Join formats a cell that holds several names.
func Join[T ~string](names []T) string {
	return strings.Join(NamesOf(names, func(name T) T { return name }), ",")
}

// JoinSet joins the parts that are not empty.
func JoinSet(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), separator)
}

// Plural formats a count with its noun, as in "1 source" or "2 sources".
func Plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// Age formats d with its two largest units.
func Age(d time.Duration) string {
	d = max(d, 0).Truncate(time.Second)
	switch {
	case d >= 24*time.Hour:
		return fmt.Sprintf("%dd%dh", d/(24*time.Hour), d%(24*time.Hour)/time.Hour)
	case d >= time.Hour:
		return fmt.Sprintf("%dh%dm", d/time.Hour, d%time.Hour/time.Minute)
	}
	return d.String()
}

// NotNil makes an empty list print as [] in JSON.
func NotNil[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

// IfSet formats cell, or returns "" if v is the zero value.
func IfSet[T comparable](v T, cell any) string {
	var zero T
	if v == zero {
		return ""
	}
	return fmt.Sprint(cell)
}

// Grouped writes a number with commas between the thousands.
func Grouped(n int64) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", Grouped(n/1000), n%1000)
}

func CountOf(n int64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return Grouped(n) + " " + noun + "s"
}

func OnOff(on bool) string {
	if on {
		return "on"
	}
	return "off"
}

func Millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

func HostPort(e wire.Endpoint) string { return net.JoinHostPort(e.Host, strconv.Itoa(e.Port)) }

func LocalTime(t time.Time) string { return t.Local().Format(time.RFC3339) }
