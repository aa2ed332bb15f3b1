package memory

import (
	"maps"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups"
)

// eventsName is the parameter that enables notifications about new frames.
const eventsName = "notify-keyspace-events"

// withEvents enables notifications about new frames in spec. It copies the settings, so
// the store's row is not modified.
func withEvents(spec *wire.ClusterSpec) {
	settings := maps.Clone(spec.Settings)
	if settings == nil {
		settings = wire.RedisSettings{}
	}
	settings[eventsName] = settings[eventsName] + groups.Events
	spec.Settings = settings
}
