package placement

import "github.com/framedb/framedb/client/wire"

// TakesBuckets reports whether a node may get a bucket that does not name it.
func TakesBuckets(n *wire.Node) bool { return !n.Ephemeral && !n.ControlPlane }
