package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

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
	object, err := yaml.YAMLToJSONStrict(text)
	if err != nil {
		return u, err
	}
	if !bytes.HasPrefix(object, []byte("{")) {
		return u, errors.New(`it holds no settings: write lines such as "backup: true"`)
	}
	d := json.NewDecoder(bytes.NewReader(object))
	d.DisallowUnknownFields()
	err = d.Decode(&u)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return u, fmt.Errorf("%s: want %s, got %s", wrong.Field, wrong.Type.Kind(), wrong.Value)
	}
	if err != nil {
		return u, fmt.Errorf("%s: use the fields of PATCH /v1/clusters/{name}", strings.TrimPrefix(err.Error(), "json: "))
	}
	return u, nil
}

func kubernetesLine(k wire.KubernetesSpec) string {
	line, _ := json.Marshal(k) // it was decoded from JSON
	return string(line)
}
