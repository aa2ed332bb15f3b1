package wire_test

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

// A setting that is added to ClusterSpec fails here until it can be updated.
func TestSettingsAreUpdatable(t *testing.T) {
	fixed := []string{"node_tag", "node", "max_memory_default"}
	examples := map[reflect.Kind]string{
		reflect.Int: `1`, reflect.Int64: `1`, reflect.Bool: `true`, reflect.String: `"a"`,
		reflect.Map: `{"a": "b"}`, reflect.Struct: `{"priority_class": "a"}`,
	}
	for _, f := range reflect.VisibleFields(reflect.TypeFor[wire.ClusterSpec]()) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if slices.Contains(fixed, name) {
			continue
		}
		var u wire.UpdateCluster
		if err := json.Unmarshal([]byte(`{"`+name+`":`+examples[f.Type.Kind()]+`}`), &u); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		var spec wire.ClusterSpec
		if u.ApplyTo(&spec); reflect.ValueOf(spec).FieldByIndex(f.Index).IsZero() {
			t.Errorf("%s is missing from UpdateCluster or ApplyTo", name)
		}
	}
}
