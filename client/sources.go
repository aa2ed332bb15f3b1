package client

import (
	"context"
	"iter"
	"net/http"

	"github.com/framedb/framedb/client/wire"
)

const sourcesPath = "/v1/sources"

// sourcePage is the number of sources per request, about 300 KB. A deployment may have a
// million.
const sourcePage = 1000

// Source returns a source's mappings and the members of their clusters.
//
// Errors: ErrNotFound (it has no mapping), ErrInvalidArgument.
func (c *Client) Source(ctx context.Context, source wire.SourceID) (wire.SourceRoutes, error) {
	return doJSON[wire.SourceRoutes](ctx, c, stateRead(sourcesPath).at(source))
}

// Sources iterates in order over the sources whose ID starts with prefix. It fetches them
// in pages, so it may miss concurrent changes. It stops after an error.
func (c *Client) Sources(ctx context.Context, prefix string) iter.Seq2[wire.Source, error] {
	return func(yield func(wire.Source, error) bool) {
		after := ""
		for {
			r := stateRead(sourcesPath).
				with("prefix", prefix).with("after", after).withInt("limit", sourcePage)
			page, err := doJSON[[]wire.Source](ctx, c, r)
			if err != nil {
				yield(wire.Source{}, err)
				return
			}
			for _, s := range page {
				if !yield(s, nil) {
					return
				}
				after = string(s.Source)
			}
			if len(page) < sourcePage {
				return
			}
		}
	}
}

// CreateMapping maps a source to a cluster on a node tag. The default cluster is one that can
// take frames now: that with the fewest cameras on its node, and then with the fewest sources.
//
// Errors: ErrAlreadyExists (the source has a mapping on the tag), ErrNoCluster
// (no cluster on the tag), ErrNotFound (no such cluster), ErrInvalidArgument
// with the field named, ErrOutcomeUnknown.
func (c *Client) CreateMapping(ctx context.Context, source wire.SourceID, m wire.CreateMapping) (wire.Mapping, error) {
	r := newRequest(http.MethodPost, sourcesPath).at(source).sub("mappings").json(m)
	return doJSON[wire.Mapping](ctx, c, r)
}

// UpdateMapping moves a source on one node tag to another cluster, replaces
// the mapping's metadata, or sets whether it is placed.
//
// Errors: ErrNotFound (no such mapping or cluster), ErrConflict (the cluster
// is on another tag or is being removed), ErrInvalidArgument with the field
// named, ErrOutcomeUnknown.
func (c *Client) UpdateMapping(ctx context.Context, source wire.SourceID, tag wire.NodeTag, m wire.UpdateMapping) (wire.Mapping, error) {
	r := newRequest(http.MethodPatch, sourcesPath).at(source).sub("mappings").at(tag).json(m)
	return doJSON[wire.Mapping](ctx, c, r)
}

// RemoveMapping removes and returns a source's mapping on a node tag. Stored frames are
// not deleted.
//
// Errors: ErrNotFound, ErrInvalidArgument, ErrOutcomeUnknown.
func (c *Client) RemoveMapping(ctx context.Context, source wire.SourceID, tag wire.NodeTag) (wire.Mapping, error) {
	r := newRequest(http.MethodDelete, sourcesPath).at(source).sub("mappings").at(tag)
	return doJSON[wire.Mapping](ctx, c, r)
}
