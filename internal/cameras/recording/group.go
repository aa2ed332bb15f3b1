package recording

import (
	"crypto/rand"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

// KeepLast is how many frames of a source wait in Redis while no agent records it.
const KeepLast = 1000

// Consume returns the request of a new consumer of the group that records a source.
func Consume(source wire.SourceID) wire.Consume {
	return wire.Consume{Consumer: rand.Text(), Sources: []string{string(source)}, Group: recorded.Group(source), KeepLast: KeepLast, Client: "recorder"}
}
