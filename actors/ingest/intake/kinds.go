package intake

import (
	"context"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// Kind is one kind of input. It returns the input of its kind that this node runs for a source, or
// nil. It is called for each source after each change of the state, and must not block.
type Kind func(v *state.View, row *wire.Ingestion) Input

// Input is one place to fetch frames from. It must be comparable: its Fetcher runs for as long as
// its Kind returns an equal value.
type Input interface {
	// Name names the kind in logs.
	Name() string
	// NewFetcher starts nothing. The Fetcher hands its frames directly to service.
	NewFetcher(service *ingest.Service, source wire.SourceID) Fetcher
}

// Fetcher fetches the frames of one Input. It must be a pointer.
type Fetcher interface {
	// Run fetches until ctx ends. After a panic it is called again.
	Run(ctx context.Context)
	// Status may be called at any time, and must not block.
	Status() wire.IngestInput
}
