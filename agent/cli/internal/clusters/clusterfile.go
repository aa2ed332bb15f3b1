package clusters

import (
	"encoding/json"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/text/textfile"
	"github.com/framedb/framedb/internal/text/yamlfile"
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

// parseSettings reads YAML or JSON, and refuses unknown fields.
func parseSettings(text []byte) (u wire.UpdateCluster, err error) {
	_, err = yamlfile.Decode(text, &u)
	return u, err
}

func kubernetesLine(k wire.KubernetesSpec) string {
	line, _ := json.Marshal(k) // cannot fail: k was decoded from JSON
	return string(line)
}
