package jobwire

import (
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// metaPrefix begins the names of all metadata that jobs write.
const metaPrefix = "job-"

// IsOwn reports whether a job has stored the object with this key and metadata. Only its bytes could
// tell a definition from other JSON with such a key, so that counts too.
func IsOwn(key string, user map[string]string) bool {
	rest, isBelow := strings.CutPrefix(key, Root)
	if !isBelow {
		return false
	}

	if name, isJSON := strings.CutSuffix(rest, ".json"); isJSON && wire.JobName(name).Validate() == nil {
		return true
	}
	for name := range user {
		if strings.HasPrefix(name, metaPrefix) {
			return true
		}
	}
	return false
}
