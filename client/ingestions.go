package client

import (
	"context"
	"net/http"
	"strconv"

	"github.com/framedb/framedb/client/wire"
)

const ingestionsPath = "/v1/ingestions"

// Ingestions returns all stored ingestion configurations, sorted by source.
func (c *Client) Ingestions(ctx context.Context) ([]wire.Ingestion, error) {
	return doJSON[[]wire.Ingestion](ctx, c, stateRead(ingestionsPath))
}

// Ingestion returns the ingestion configuration of a source.
//
// Errors: ErrNotFound (the source uses the defaults), ErrInvalidArgument.
func (c *Client) Ingestion(ctx context.Context, source wire.SourceID) (wire.Ingestion, error) {
	return doJSON[wire.Ingestion](ctx, c, stateRead(ingestionsPath).at(source))
}

// PutIngestion creates or completely replaces the ingestion configuration of a source.
//
// Errors: ErrNotFound or ErrConflict (the target or the queue's cluster is unknown or
// being removed; see Field), ErrInvalidArgument, ErrOutcomeUnknown.
func (c *Client) PutIngestion(ctx context.Context, source wire.SourceID, spec wire.IngestionSpec) (wire.Ingestion, error) {
	return doJSON[wire.Ingestion](ctx, c, newRequest(http.MethodPut, ingestionsPath).at(source).json(spec))
}

// DeleteIngestion resets a source's ingestion to the defaults and returns the deleted
// configuration.
//
// Errors: ErrNotFound, ErrOutcomeUnknown.
func (c *Client) DeleteIngestion(ctx context.Context, source wire.SourceID) (wire.Ingestion, error) {
	return doJSON[wire.Ingestion](ctx, c, newRequest(http.MethodDelete, ingestionsPath).at(source))
}

// HasCamera reports whether a source's camera has exactly this URL and login, which no call
// returns. It changes nothing, but needs the rights to set a camera.
//
// Errors: ErrForbidden, ErrInvalidArgument.
func (c *Client) HasCamera(ctx context.Context, source wire.SourceID, url, login string) (bool, error) {
	return c.compareSecrets(ctx, source, wire.IngestCamera{URL: url, Login: login})
}

// HasRecordURL is like [Client.HasCamera], for the whole URL of the source's recording.
func (c *Client) HasRecordURL(ctx context.Context, source wire.SourceID, url string) (bool, error) {
	return c.compareSecrets(ctx, source, map[string]any{"url": url, "record": true})
}

func (c *Client) compareSecrets(ctx context.Context, source wire.SourceID, secrets any) (bool, error) {
	r := newRequest(http.MethodPost, ingestionsPath).at(source).sub("compare").json(secrets)
	answer, err := doJSON[struct {
		Same bool `json:"same"`
	}](ctx, c, r)
	return answer.Same, err
}

// PutIngestionIf is like [Client.PutIngestion], but only while the stored configuration has this
// ModifyIndex. 0 expects none.
//
// Errors: also ErrPrecondition.
func (c *Client) PutIngestionIf(ctx context.Context, source wire.SourceID, spec wire.IngestionSpec, modifyIndex uint64) (wire.Ingestion, error) {
	r := newRequest(http.MethodPut, ingestionsPath).at(source).json(spec).with("modify_index", strconv.FormatUint(modifyIndex, 10))
	return doJSON[wire.Ingestion](ctx, c, r)
}

// StartRecording starts or changes the recording of a source, and keeps its other settings.
//
// Errors: ErrNotFound (the instance), ErrInvalidArgument, ErrConflict, ErrOutcomeUnknown.
func (c *Client) StartRecording(ctx context.Context, source wire.SourceID, start wire.StartRecording) (wire.Ingestion, error) {
	return doJSON[wire.Ingestion](ctx, c, newRequest(http.MethodPut, ingestionsPath).at(source).sub("record").json(start))
}

// StopRecording ends the recording of a source, if it has one, and keeps its other settings. What
// was recorded stays until it expires.
//
// Errors: ErrNotFound (the source), ErrConflict (its camera is only recorded), ErrOutcomeUnknown.
func (c *Client) StopRecording(ctx context.Context, source wire.SourceID) (wire.Ingestion, error) {
	return doJSON[wire.Ingestion](ctx, c, newRequest(http.MethodDelete, ingestionsPath).at(source).sub("record"))
}
