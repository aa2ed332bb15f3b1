// Package yamlfile reads and writes the API's types as YAML that people type.
//
// The Go type of a field decides what its value means, not the look of the value: 010 and no
// are text in a string, and 1GiB is a number in a field that counts bytes. Fields have their
// JSON names. In a json.RawMessage, only JSON's own numbers, true, false and null are not text.
package yamlfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// MaxSize bounds a file, in bytes. A million mappings take about half of it.
const MaxSize = 256 << 20

// Document is a decoded file. It locates the fields that turn out to be invalid later.
type Document struct {
	root *yaml.Node
}

// Decode reads one YAML document or JSON object into the struct that v points to. Errors
// name the line. Unknown and repeated fields are errors.
func Decode(text []byte, v any) (Document, error) {
	if len(text) > MaxSize {
		return Document{}, fmt.Errorf("it is larger than %d MiB: split it", MaxSize>>20)
	}
	root, err := parse(escapeJSON(bytes.TrimPrefix(text, []byte("\ufeff"))))
	if err != nil {
		return Document{}, NameOddSpace(text, err)
	}
	d := decoder{budget: min(1<<20+maxExpansion*int64(len(text)), 8*MaxSize)}
	err = d.decode(root, reflect.ValueOf(v).Elem(), "")
	return Document{root}, NameOddSpace(text, err)
}

func parse(text []byte) (root *yaml.Node, err error) {
	for d := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var document yaml.Node
		switch err := d.Decode(&document); {
		case err == io.EOF && root == nil:
			return nil, errors.New("it holds no settings")
		case err == io.EOF:
			return root, nil
		case err != nil && root != nil:
			return nil, errors.New("it continues after the first YAML document or JSON object: put all settings into one")
		case err != nil:
			return nil, errors.New(strings.TrimPrefix(err.Error(), "yaml: "))
		case isNull(document.Content[0]):
		case root != nil:
			return nil, fmt.Errorf("line %d: a second document begins: put all settings into one", document.Line)
		default:
			root = document.Content[0]
		}
	}
}

// jsonString matches a string, with the colon after it if it is a key.
var jsonString = regexp.MustCompile(`"(?:[^"\\]|\\.)*"(?:\s*:)?`)

// escapeJSON rewrites what JSON allows and the YAML parser refuses: tabs, \/, surrogate pairs,
// some unescaped characters and long keys. Lines keep their numbers. Other text is returned
// unchanged.
func escapeJSON(text []byte) []byte {
	if !json.Valid(text) {
		return text
	}
	return jsonString.ReplaceAllFunc(bytes.ReplaceAll(text, []byte("\t"), []byte(" ")), func(match []byte) (out []byte) {
		var s string
		end := bytes.LastIndexByte(match, '"') + 1
		json.Unmarshal(match[:end], &s) // cannot fail: the text is valid
		if end < len(match) {
			out = []byte("? ") // an explicit key may have any length
		}
		return append(strconv.AppendQuoteToASCII(out, s), match[end:]...)
	})
}

// Line returns the line of a path such as "clusters.3.settings.hz". If the file omits the
// field, it returns the line of the nearest enclosing value.
func (d Document) Line(path string) int {
	n := d.root
	if n == nil {
		return 0
	}
	line := n.Line
	for part := range strings.SplitSeq(path, ".") {
		var next *yaml.Node
		if i, err := strconv.Atoi(part); err == nil && n.Kind == yaml.SequenceNode && i >= 0 && i < len(n.Content) {
			next, line = n.Content[i], n.Content[i].Line
		}
		for i := 0; n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
			if n.Content[i].Value == part {
				next, line = n.Content[i+1], n.Content[i].Line
			}
		}
		if n = next; n == nil {
			break
		}
	}
	return line
}

// field is a field of a struct, or of a struct that it embeds.
type field struct {
	name  string // as in JSON
	index []int
}

// fieldCache holds the fields of each struct type, in their order.
type fieldCache map[reflect.Type][]field

func (c *fieldCache) get(t reflect.Type) []field {
	if *c == nil {
		*c = fieldCache{}
	}
	list, known := (*c)[t]
	if known {
		return list
	}
	for _, f := range reflect.VisibleFields(t) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "-" {
			list = append(list, field{name, f.Index})
		}
	}
	(*c)[t] = list
	return list
}
