package recording

import (
	"bytes"
	"encoding/json"
	"slices"
	"unicode/utf8"
)

// labelled is the part of a meta that has labels. A meta is a program's data, so any part may have
// another shape. encoding/json reports that, but still fills in the other parts.
type labelled struct {
	Label json.RawMessage `json:"label"`
	Boxes []struct {
		Label json.RawMessage `json:"label"`
	} `json:"boxes"`
}

func (l *labelled) labels() []string {
	all := []string{textOf(l.Label)}
	for _, box := range l.Boxes {
		all = append(all, textOf(box.Label))
	}

	return slices.DeleteFunc(all, func(label string) bool { return label == "" })
}

// Labels returns the label of a meta and those of its boxes. A number counts as its digits.
func Labels(meta json.RawMessage) []string {
	var l labelled
	json.Unmarshal(meta, &l) // see labelled
	return l.labels()
}

func labelsOfLine(line []byte) []string {
	var result struct {
		Meta labelled `json:"meta"`
	}
	json.Unmarshal(line, &result) // see labelled
	return result.Meta.labels()
}

// hasLabel parses only a line that has the label's text, or an escape that may hide it.
func hasLabel(line []byte, label string) bool {
	if !bytes.Contains(line, []byte(label)) && !bytes.Contains(line, []byte(`\`)) {
		return false
	}

	return slices.Contains(labelsOfLine(line), label)
}

// textOf returns the text of a JSON string or number, and "" for any other value.
func textOf(value json.RawMessage) string {
	switch {
	case len(value) == 0:
		return ""
	case bytes.ContainsAny(value[:1], "-0123456789"):
		return string(value)
	case value[0] == '"' && !bytes.Contains(value, []byte(`\`)) && utf8.Valid(value): // the usual case needs no parser
		return string(bytes.Trim(value, `"`))
	}

	var text string
	json.Unmarshal(value, &text) // other values leave it empty
	return text
}
