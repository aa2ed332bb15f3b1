// Package forms reads the forms in which Python's jobs store their results, and gives them as JSON.
// docs/job-protocol.md describes the forms, and Python's _encoding/forms.py writes them.
package forms

import (
	"bytes"
	"encoding/json"
	"errors"
	"regexp"
	"unicode/utf8"
)

// The content types of results.
const (
	Nothing = "application/x-empty"
	JSON    = "application/json"
	JSON5   = "application/json5" // JSON with NaN or Infinity
	NPY     = "application/x-npy"
	NPZ     = "application/x-npz"
	Parquet = "application/vnd.apache.parquet"
	Rows    = "application/vnd.framedb.rows+jsonl"
	Frames  = "application/vnd.framedb.frames+jsonl"
	Skipped = "application/vnd.framedb.skipped"
)

// stringOrNaN also matches a string without an end, so that no byte is read twice.
var stringOrNaN = regexp.MustCompile(`"(?:[^"\\]|\\.)*"?|NaN|-?Infinity`)

// WithoutNaN replaces the numbers that Python writes and JSON lacks with null.
func WithoutNaN(text []byte) []byte {
	if !bytes.Contains(text, []byte("NaN")) && !bytes.Contains(text, []byte("Infinity")) {
		return text
	}

	return stringOrNaN.ReplaceAllFunc(text, func(token []byte) []byte {
		if token[0] == '"' {
			return token
		}
		return []byte("null")
	})
}

// FromBytes returns bytes as a JSON string: their text if they are one, and otherwise "base64:" and their encoding.
func FromBytes(data []byte) json.RawMessage {
	if utf8.Valid(data) && !bytes.Contains(data, []byte{0}) {
		return Quote(string(data))
	}

	encoded, _ := json.Marshal(data) // bytes cannot fail
	return append([]byte(`"base64:`), encoded[1:]...)
}

// Quote returns a text as a JSON string, without escapes for HTML.
func Quote(text string) json.RawMessage {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	encoder.Encode(text) // a string cannot fail
	return bytes.TrimSuffix(out.Bytes(), []byte("\n"))
}

// Field is a member of a JSON object.
type Field struct {
	Name  string
	Value json.RawMessage
}

// Fields returns the members of a JSON object in their order.
func Fields(object json.RawMessage) ([]Field, error) {
	decoder := json.NewDecoder(bytes.NewReader(object))
	if first, _ := decoder.Token(); first != json.Delim('{') {
		return nil, errors.New("it is not a JSON object")
	}

	var fields []Field
	for decoder.More() {
		name, err := decoder.Token()
		if err != nil {
			return nil, err
		}

		var field Field
		field.Name, _ = name.(string)
		if err := decoder.Decode(&field.Value); err != nil {
			return nil, err
		}
		fields = append(fields, field)
	}
	return fields, nil
}

// Object returns the JSON object with these members.
func Object(fields []Field) json.RawMessage {
	object := []byte{'{'}
	for i, field := range fields {
		if i > 0 {
			object = append(object, ',')
		}
		object = append(object, Quote(field.Name)...)
		object = append(object, ':')
		object = append(object, field.Value...)
	}
	return append(object, '}')
}

// List returns the JSON list with these elements.
func List(elements []json.RawMessage) json.RawMessage {
	list := []byte{'['}
	for i, element := range elements {
		if i > 0 {
			list = append(list, ',')
		}
		list = append(list, element...)
	}
	return append(list, ']')
}
