package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"

	goyaml "go.yaml.in/yaml/v2"
	strictjson "sigs.k8s.io/json"
	"sigs.k8s.io/yaml"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/textfile"
)

// readSettingsFile returns the cluster settings in a file, overridden by flags.
func readSettingsFile(path string, flags wire.UpdateCluster) (u wire.UpdateCluster, err error) {
	text, err := textfile.Read(path)
	if err != nil {
		return u, err
	}
	if u, err = parseSettings(text); err != nil {
		return u, err
	}
	overrides, err := json.Marshal(flags) // omits the fields that are not set
	if err == nil {
		err = json.Unmarshal(overrides, &u)
	}
	return u, err
}

// parseSettings reads YAML or JSON as kubectl does, and refuses unknown fields.
func parseSettings(text []byte) (u wire.UpdateCluster, err error) {
	text = normalizeJSON(text)
	object, err := yaml.YAMLToJSONStrict(text)
	if err != nil {
		return u, err
	}
	if hasMoreDocuments(text) {
		return u, errors.New("it continues after the first YAML document or JSON object: put all settings into one")
	}
	if !bytes.HasPrefix(object, []byte("{")) {
		return u, errors.New(`it holds no settings: write lines such as "backup: true"`)
	}
	d := json.NewDecoder(bytes.NewReader(object))
	d.DisallowUnknownFields()
	err = d.Decode(&u)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return u, fmt.Errorf("%s: want %s, got %s", wrong.Field, describeKind(wrong.Type.Kind()), wrong.Value)
	}
	if err != nil {
		return u, fmt.Errorf("%s: use the fields of PATCH /v1/clusters/{name}", strings.TrimPrefix(err.Error(), "json: "))
	}
	return u, nil
}

// normalizeJSON rewrites JSON without the escapes that the YAML parser refuses: \/ and
// surrogate pairs. Other text, including JSON with duplicate keys, is returned unchanged.
func normalizeJSON(text []byte) []byte {
	var value any
	if duplicates, err := strictjson.UnmarshalStrict(text, &value); err != nil || len(duplicates) > 0 {
		return text
	}
	normalized, _ := json.Marshal(value) // cannot fail: value was decoded from JSON
	return normalized
}

// hasMoreDocuments reports whether anything but empty documents follows the first YAML
// document. YAMLToJSONStrict would silently ignore such content.
func hasMoreDocuments(text []byte) bool {
	d := goyaml.NewDecoder(bytes.NewReader(text))
	for first := true; ; first = false {
		var document any
		if err := d.Decode(&document); err != nil {
			return err != io.EOF
		}
		if !first && document != nil {
			return true
		}
	}
}

// describeKind says how to write a value of this kind in a settings file.
func describeKind(kind reflect.Kind) string {
	switch kind {
	case reflect.String:
		return "a string in quotes"
	case reflect.Int, reflect.Int64:
		return "a whole number without a unit"
	case reflect.Bool:
		return "true or false"
	case reflect.Struct, reflect.Map:
		return "keys with values"
	}
	return kind.String()
}

func kubernetesLine(k wire.KubernetesSpec) string {
	line, _ := json.Marshal(k) // cannot fail: k was decoded from JSON
	return string(line)
}
