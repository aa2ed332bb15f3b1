package frames

import (
	"context"

	"github.com/framedb/framedb/internal/memory/framewrite"
)

// StoreOnce writes lanes as an agent's ingestion does.
func (c *Cluster) StoreOnce(ctx context.Context, lanes []Lane, opts PutOptions) ([][]Stored, error) {
	o := opts.forWrite()
	o.Once = true
	return framewrite.StoreLanes(ctx, c.client(), lanes, o)
}
