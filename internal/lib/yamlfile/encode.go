package yamlfile

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/framedb/framedb/internal/lib/units"
)

// Encode writes a struct so that [Decode] reads it back. It omits zero fields and sorts the
// keys of maps, so equal values give equal bytes. Each json.RawMessage must be valid.
func Encode(v any) ([]byte, error) {
	var text bytes.Buffer
	var fields fieldCache
	e := yaml.NewEncoder(&text)
	e.SetIndent(2)
	if err := e.Encode(nodeOf(&fields, reflect.ValueOf(v), "")); err != nil {
		return nil, err
	}
	err := e.Close()
	return text.Bytes(), err
}

// nodeOf converts the value of the struct field with this name. Other values have no name.
func nodeOf(fields *fieldCache, v reflect.Value, name string) *yaml.Node {
	if !v.IsValid() {
		return literal("null")
	}
	switch value := v.Interface().(type) {
	case json.Number:
		return literal(value.String())
	case json.RawMessage:
		var decoded any
		d := json.NewDecoder(bytes.NewReader(value))
		d.UseNumber()
		d.Decode(&decoded) // cannot fail: the message is valid
		return nodeOf(fields, reflect.ValueOf(decoded), "")
	}
	n := &yaml.Node{Kind: yaml.MappingNode}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return nodeOf(fields, v.Elem(), name)
	case reflect.String:
		return text(v.String())
	case reflect.Struct:
		for _, f := range fields.get(v.Type()) {
			if value := v.FieldByIndex(f.index); !value.IsZero() {
				n.Content = append(n.Content, literal(f.name), nodeOf(fields, value, f.name))
			}
		}
	case reflect.Map:
		keys := v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
		for _, key := range keys {
			n.Content = append(n.Content, text(key.String()), nodeOf(fields, v.MapIndex(key), ""))
		}
	case reflect.Slice:
		n.Kind = yaml.SequenceNode
		for i := range v.Len() {
			n.Content = append(n.Content, nodeOf(fields, v.Index(i), ""))
		}
	default:
		if v.CanInt() && isByteSize(name) {
			return literal(units.FormatSize(v.Int()))
		}
		return literal(fmt.Sprint(v.Interface()))
	}
	return n
}

func literal(s string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Value: s} }

var (
	plainText = regexp.MustCompile(`^([A-Za-z/][-A-Za-z0-9_./]*|[1-9][0-9]*(x[0-9]+|[KMGTP]i))$`)
	keyword   = regexp.MustCompile(`^(?i:y|n|yes|no|on|off|true|false|null)$`)
)

// text quotes whatever another YAML reader might not take for text.
func text(s string) *yaml.Node {
	n := literal(s)
	if !plainText.MatchString(s) || keyword.MatchString(s) {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}
