package instance

import (
	"maps"

	"github.com/framedb/framedb/actors/groups"
	"github.com/framedb/framedb/client/wire"
)

// eventsName is the parameter by which Redis tells of new frames.
const eventsName = "notify-keyspace-events"

// withEvents adds to a cluster's settings that Redis tells of new frames. The settings
// are copied: a row of the store stays as it is.
func withEvents(spec *wire.ClusterSpec) {
	settings := maps.Clone(spec.Settings)
	if settings == nil {
		settings = wire.RedisSettings{}
	}
	settings[eventsName] = settings[eventsName] + groups.Events
	spec.Settings = settings
}
