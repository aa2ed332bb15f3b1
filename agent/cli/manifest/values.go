package manifest

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// Value is a setting that an update changes. Old or New is nil if the setting is not set.
type Value struct {
	// Field is the path of the setting, such as "retention.frames".
	Field string `json:"field"`
	Old   any    `json:"old"`
	New   any    `json:"new"`
}

// hidden stands for a secret.
const hidden = "(hidden)"

// maxValue bounds a value in a line of text, in characters.
const maxValue = 200

func (v Value) String() string { return v.Field + ": " + valueText(v.Old) + " -> " + valueText(v.New) }

func valueText(value any) string {
	switch value {
	case nil:
		return "(not set)"
	case hidden:
		return hidden
	}
	var text strings.Builder
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	e.Encode(value) // cannot fail: the value was decoded from JSON
	runes := []rune(strings.TrimSpace(text.String()))
	if len(runes) > maxValue {
		return string(runes[:maxValue]) + "..."
	}
	return string(runes)
}

// changedValues returns the settings that differ, sorted by their JSON names. The order of
// keys within a field does not matter.
func changedValues[T any](old, wanted T) []Value {
	if reflect.DeepEqual(old, wanted) {
		return nil
	}
	return compare("", jsonOf(old), jsonOf(wanted))
}

func compare(path string, old, wanted any) (values []Value) {
	if reflect.DeepEqual(old, wanted) {
		return nil
	}
	a, oldHasKeys := old.(map[string]any)
	b, wantedHasKeys := wanted.(map[string]any)
	if (oldHasKeys || old == nil) && (wantedHasKeys || wanted == nil) {
		names := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			values = append(values, compare(strings.TrimPrefix(path+"."+name, "."), a[name], b[name])...)
		}
	}
	if len(values) == 0 {
		return []Value{{path, old, wanted}}
	}
	return values
}

func jsonOf(v any) (decoded any) {
	text, _ := json.Marshal(v) // cannot fail: v was decoded from JSON or YAML
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	d.Decode(&decoded)
	return decoded
}

// fieldsOf returns the fields of an entry to which the values belong.
func fieldsOf(values []Value) (fields []string) {
	for _, v := range values {
		field, _, _ := strings.Cut(v.Field, ".")
		fields = append(fields, field)
	}
	return slices.Compact(fields)
}

// hideCamera replaces the secrets of the wanted camera. The agent never reveals the old ones.
func hideCamera(values []Value, wanted *wire.IngestCamera) {
	for i, v := range values {
		switch {
		case wanted == nil:
		case v.Field == "camera.login":
			values[i].Old, values[i].New = hidden, hidden
		case v.Field == "camera.url":
			values[i].New = hidden
			if address, err := wanted.Address(); err == nil {
				values[i].New = address.String()
			}
		}
	}
}
