package metadata

import "github.com/framedb/framedb/client/wire"

// LocalField is the name of Fields.Local in a mapping's metadata.
const LocalField = "local_source"

// NotReplicated is the error for a write to a local source that waits for replicas.
func NotReplicated(source wire.SourceID) error {
	return wire.Errorf(wire.CodeConflict,
		"source %s is local, so replicas never get its pixels: do not wait for replicas, or run: framedb source metadata %[1]s --local=false", source)
}
