package task

import (
	"strings"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/crashlog"
	"github.com/framedb/framedb/raftstore/state"
)

// Name returns the start of an actor's name, to which the caller adds something unique:
// "<part>.<cluster>@", "<part>:<persistent instance>@", or "<part>@" for the zero item. It
// tells the supervisor what has crashed.
func Name(part crashlog.Part, item state.Item) string {
	switch {
	case item.Storage != "":
		return string(part) + ":" + string(item.Storage) + "@"
	case item.Cluster != "":
		return string(part) + "." + string(item.Cluster) + "@"
	}
	return string(part) + "@"
}

// Spawn starts a child that works on the same item as the actor of c.
func Spawn(c actor.Context, part crashlog.Part, producer actor.Producer) *actor.PID {
	return c.SpawnPrefix(actor.PropsFromProducer(producer), Name(part, state.Item{}))
}

// Identify returns an actor's part, and the item in its name or in an ancestor's. The ID is
// a path of names below the node actor.
func Identify(pid *actor.PID) (part crashlog.Part, item state.Item) {
	part = crashlog.Node
	for _, element := range strings.Split(pid.Id, "/")[1:] {
		name, _, _ := strings.Cut(element, "@")
		if kind, id, found := strings.Cut(name, ":"); found {
			name, item = kind, state.Item{Storage: wire.FrameDBID(id)}
		} else if kind, cluster, found := strings.Cut(name, "."); found {
			name, item = kind, state.Item{Cluster: wire.ClusterName(cluster)}
		}
		part = crashlog.Part(name)
	}
	return part, item
}
