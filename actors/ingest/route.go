package ingest

import (
	"cmp"
	"context"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/metadata"
)

// Router resolves where the frames of a source go. It is called concurrently for
// every batch, so it must be cheap. Callers must not modify the route.
type Router interface {
	// Route returns the route of a source.
	//
	// Errors: ErrNotFound for an unknown source.
	Route(source wire.SourceID) (Route, error)
}

// Route returns the route on which Ingest would now send the frames of a source; see Router.
func (s *Service) Route(source wire.SourceID) (Route, error) { return s.cfg.Router.Route(source) }

// Route holds the settings and targets of a source.
type Route struct {
	Settings Settings
	// Targets lists where the frames go. Each target receives every frame.
	Targets []Target
}

// TargetName identifies a target of a source. It is stable across restarts and moves to
// another cluster. See OfTag and OfFrameDB.
type TargetName string

// OfTag names the target of a mapping on a node tag, regardless of its cluster.
func OfTag(t wire.NodeTag) TargetName { return TargetName("tag:" + string(t)) }

// OfFrameDB names the target for a persistent instance.
func OfFrameDB(id wire.FrameDBID) TargetName { return TargetName("framedb:" + string(id)) }

// Target is one place that a source's frames go to.
type Target struct {
	Name TargetName
	// NodeTag is the mapping's tag, which back-pressure messages refer to.
	NodeTag wire.NodeTag
	// Sizes and RefCount come from the mapping's metadata; nil means unset.
	Sizes    []string
	RefCount *int64
	// Groups is true if the metadata enable consumer groups, to which frames are announced as
	// they are stored.
	Groups bool
	// Local is true for a local source, whose pixels are not replicated.
	Local bool
	// BackPressure is true if the metadata enable back-pressure messages. It is opt-in
	// because, by default, writers of the first FrameDB exit when they receive such a message.
	BackPressure bool
	// MayHaveMoved is true if the mapping has changed after the source's ingestion settings.
	MayHaveMoved bool
	// Storage is true for a persistent instance, which is durable and has no reference counts.
	Storage bool
	// Replicas is the configured number of replicas of a cluster. A call that asks for more is
	// refused. Spooled frames wait for at most this many, because they are already
	// acknowledged as durable.
	Replicas    int
	Destination Destination
	// MaxMemory is the max_memory of a cluster in bytes, or 0 if there is no limit.
	MaxMemory int64
}

// Destination stores frames. Safe for concurrent use.
type Destination interface {
	// Store stores the frames of one partition in order, each once (see framewrite.Options).
	// It must not use the values after it returns, because their memory may be unmapped.
	//
	// Errors: ErrUnavailable, ErrOutcomeUnknown, ErrOverloaded and ctx's are temporary.
	// ErrUnavailable in Field "replicas" comes with results, because the master has the
	// frames. Only errors that the frame itself causes are permanent; see isPermanent.
	Store(ctx context.Context, batch frames.Lane, opts frames.PutOptions) ([]frames.Stored, error)
}

// Messenger is a Destination that carries pub/sub messages.
type Messenger interface {
	Publish(ctx context.Context, channel string, message []byte) error
	// Subscribe calls f for each message on the channels of a pattern, until ctx
	// ends or the connection does.
	Subscribe(ctx context.Context, pattern string, f func(channel string, message []byte)) error
}

// plannedTargets returns the targets as framewrite.Plan takes them.
func (r *Route) plannedTargets() []framewrite.Target {
	planned := make([]framewrite.Target, len(r.Targets))
	for i, t := range r.Targets {
		planned[i] = framewrite.Target{Tag: t.NodeTag, Metadata: metadata.Fields{Sizes: t.Sizes, RefCount: 1, Groups: t.Groups, Local: t.Local}}
		if t.RefCount != nil {
			planned[i].Metadata.RefCount = *t.RefCount
		}
		if t.Storage {
			planned[i].Storage = cmp.Or(r.Settings.Target, wire.FrameDBID(t.Name))
		}
	}
	return planned
}
