package resultcsv

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/framedb/framedb/internal/jobs/forms"
	"github.com/framedb/framedb/internal/lib/units"
)

// maxValue bounds the memory for a result, or for one of its lines.
const maxValue = 16 << 20

// row has the fields of a result, without those that name its input.
type row []forms.Field

// unfitError says why a result cannot be a row. Any other error is one of reading or writing.
type unfitError struct{ error }

var errTooLarge = unfitError{fmt.Errorf("it has a value of more than %s", units.FormatSize(maxValue))}

// splitter makes rows of the results of one job, as Python's _jobs/readers/result_rows.py does.
type splitter struct {
	// tuples has the lengths of the lists that have had values of several kinds. Later lists of those lengths count
	// as tuples too, although a null or an empty list may hide their kinds.
	tuples map[int]bool
}

func (s *splitter) split(contentType string, body io.Reader, f func(row) error) error {
	form, parameters, _ := mime.ParseMediaType(contentType) // without a form, the result is bytes
	if form == forms.Rows || form == forms.Frames || form == forms.Answers || form == forms.Parts {
		return s.splitLines(form, body, f)
	}

	data, err := io.ReadAll(io.LimitReader(body, maxValue+1))
	if err != nil {
		return err
	}
	if len(data) > maxValue {
		return errTooLarge
	}

	value, err := valueOf(form, data)
	if err != nil {
		return unfitError{err}
	}

	value = withNames(value, parameters)
	if form == forms.NPY { // an array is never a list of dicts, not even an empty one
		return f(s.rowOf(value))
	}

	for _, r := range s.rowsOf(value) {
		if err := f(r); err != nil {
			return err
		}
	}
	return nil
}

func (s *splitter) splitLines(form string, body io.Reader, f func(row) error) error {
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, maxValue)
	for lines.Scan() && lines.Err() == nil { // a failed read may leave a part of a line
		value, err := compact(lines.Bytes())
		if err != nil {
			return unfitError{err}
		}

		if form == forms.Answers || form == forms.Parts {
			if err := s.splitAnswer(value, f); err != nil {
				return err
			}
			continue
		}

		r := s.rowOf(value)
		if form == forms.Frames {
			r = flattened(r)
		}
		if err := f(r); err != nil {
			return err
		}
	}

	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return errTooLarge
	}
	return lines.Err()
}

// splitAnswer gives each answer for a row its number and any part. A null gives no row.
func (s *splitter) splitAnswer(line json.RawMessage, f func(row) error) error {
	answers, err := forms.FromAnswers(line)
	if err != nil {
		return unfitError{err}
	}

	for _, answer := range answers {
		if answer.Value[0] == 'n' {
			continue
		}

		place := row{{Name: "row", Value: answer.Row}}
		if answer.Part != nil {
			place = append(place, forms.Field{Name: "part", Value: answer.Part})
		}
		if err := f(joined(place, s.rowOf(answer.Value))); err != nil {
			return err
		}
	}
	return nil
}

// valueOf returns a result as valid JSON without spaces.
func valueOf(form string, data []byte) (json.RawMessage, error) {
	switch {
	case form == forms.JSON || form == forms.JSON5:
		return compact(data)
	case form == forms.NPY:
		return forms.FromNPY(data)
	case form == forms.NPZ:
		value, err := forms.FromNPZ(data, nil)
		if err != nil {
			return nil, err
		}
		return compact(value) // another program's index may have spaces
	case form == forms.Parquet:
		return nil, errors.New("it is a table in Parquet")
	case form == forms.Nothing && len(data) == 0:
		return json.RawMessage("null"), nil
	case form == forms.Skipped:
		return json.RawMessage("[]"), nil
	}
	return forms.FromBytes(data), nil
}

func compact(text []byte) (json.RawMessage, error) {
	var out bytes.Buffer
	if err := json.Compact(&out, forms.WithoutNaN(text)); err != nil {
		return nil, fmt.Errorf("it is not JSON, as its content type says: %w", err)
	}
	return out.Bytes(), nil
}

// withNames makes dicts of the lists whose names the content type has, such as those of a NamedTuple.
func withNames(value json.RawMessage, parameters map[string]string) json.RawMessage {
	if names, found := parameters["fields"]; found {
		return named(value, names)
	}

	names, found := parameters["item-fields"]
	items, isList := elementsOf(value)
	if !found || !isList {
		return value
	}

	for i, item := range items {
		items[i] = named(item, names)
	}
	return forms.List(items)
}

func named(list json.RawMessage, names string) json.RawMessage {
	elements, _ := elementsOf(list)
	escaped := strings.Split(names, "+")
	if len(elements) != len(escaped) {
		return list
	}

	fields := make([]forms.Field, len(elements))
	for i, element := range elements {
		name, _ := url.PathUnescape(escaped[i])
		fields[i] = forms.Field{Name: name, Value: element}
	}
	return forms.Object(fields)
}

func elementsOf(value json.RawMessage) (elements []json.RawMessage, isList bool) {
	if value[0] != '[' {
		return nil, false
	}

	err := json.Unmarshal(value, &elements)
	return elements, err == nil
}

// rowsOf gives a row for each dict of a list of dicts, and one row for any other value.
func (s *splitter) rowsOf(value json.RawMessage) []row {
	elements, isList := elementsOf(value)
	if !isList || slices.ContainsFunc(elements, func(element json.RawMessage) bool { return element[0] != '{' }) {
		return []row{s.rowOf(value)}
	}

	rows := make([]row, len(elements))
	for i, element := range elements {
		rows[i] = s.rowOf(element)
	}
	return rows
}

func (s *splitter) rowOf(value json.RawMessage) row {
	switch value[0] {
	case 'n':
		return nil
	case '{':
		fields, _ := forms.Fields(value) // it is valid
		return fields
	}

	elements, isList := elementsOf(value)
	if !isList || !s.isTuple(elements) {
		return row{{Name: "value", Value: value}}
	}

	r := make(row, len(elements))
	for i, element := range elements {
		r[i] = forms.Field{Name: "value_" + strconv.Itoa(i), Value: element}
	}
	return r
}

func (s *splitter) isTuple(elements []json.RawMessage) bool {
	known := ""
	for _, element := range elements {
		kind := kindOf(element)
		if strings.HasPrefix(kind, known) {
			known = kind
		} else if !strings.HasPrefix(known, kind) {
			s.tuples[len(elements)] = true
			break
		}
	}
	return s.tuples[len(elements)]
}

// kindOf returns "[" for each list with which a value begins, and a letter for the first value within them. A null and
// an empty list lack that letter. Two values can share a column if one's kind is a prefix of the other's.
func kindOf(value json.RawMessage) string {
	inner := bytes.TrimLeft(value, "[")
	lists := string(value[:len(value)-len(inner)])

	switch inner[0] {
	case 'n', ']':
		return lists
	case '"':
		return lists + "s"
	case '{':
		return lists + "d"
	case 't', 'f':
		return lists + "b"
	}
	return lists + "n"
}

// flattened returns the row for a frame's line: its place, and the fields of its meta.
func flattened(line row) row {
	var place, meta row
	for _, name := range []string{"origin", "time", "version", "position"} {
		if at := line.index(name); at >= 0 {
			place = append(place, line[at])
		}
	}

	if at := line.index("meta"); at >= 0 {
		meta, _ = forms.Fields(line[at].Value) // a meta of another shape has no fields
	}
	return joined(place, meta)
}

// joined keeps a result's own fields apart from those that name its input.
func joined(origin, own row) row {
	all := slices.Clone(origin)
	for _, field := range own {
		if origin.index(field.Name) >= 0 {
			for own.index(field.Name) >= 0 {
				field.Name = "result_" + field.Name
			}
		}
		all = append(all, field)
	}
	return all
}

func (r row) index(name string) int {
	return slices.IndexFunc(r, func(field forms.Field) bool { return field.Name == name })
}
