package memory

import (
	"maps"

	"github.com/framedb/framedb/client/wire"
)

// eventsName is the parameter that enables keyspace notifications.
const eventsName = "notify-keyspace-events"

// withEvents enables the notifications with these letters in spec. It copies the settings, so
// the store's row is not modified.
func withEvents(spec *wire.ClusterSpec, letters string) {
	settings := maps.Clone(spec.Settings)
	if settings == nil {
		settings = wire.RedisSettings{}
	}
	settings[eventsName] += letters
	spec.Settings = settings
}
