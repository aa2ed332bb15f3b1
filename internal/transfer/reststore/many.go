package reststore

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/transfer/objectstream"
)

// GetBatch implements objects.Backend.
func (b *Backend) GetBatch(ctx context.Context, keys []objects.Key, limit int64) map[objects.Key]objects.Content {
	contents := make(map[objects.Key]objects.Content, len(keys))
	if keys = b.getBatchLocally(ctx, keys, limit, contents); len(keys) == 0 {
		return contents
	}

	res, err := b.post(ctx, "get-many", objectstream.Keys{Keys: keys}, nil)
	if err != nil {
		return contents
	}
	defer res.Body.Close()

	stream := objectstream.NewReader(res.Body)
	for {
		line, err := stream.Download()
		if err != nil {
			return contents
		}
		data := make([]byte, line.Size)
		if stream.Bytes(data) != nil {
			return contents
		}
		keep(contents, line.Info, line.Error, data, limit)
	}
}

// keep adds an entry of a batch to contents, unless Store must read that object by itself.
func keep(contents map[objects.Key]objects.Content, info objects.Info, failure *wire.Error, data []byte, limit int64) {
	switch {
	case failure != nil:
		if failure.Code != wire.CodeTooLarge && objectstream.IsAboutOneObject(failure) {
			contents[info.Key] = objects.Content{Err: failure}
		}
	case info.Size <= limit && (info.Linked || objects.SumOf(data) == info.Sum):
		contents[info.Key] = objects.Content{Info: info, Data: data}
	}
}

// post sends JSON to one of the instance's routes. prepare may be nil.
func (b *Backend) post(ctx context.Context, route string, request any, prepare func(http.Header)) (*http.Response, error) {
	var body bytes.Buffer
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false) // the longest list must fit into wire.MaxBody
	if err := encoder.Encode(request); err != nil {
		return nil, err
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(b.base, "objects")+route, &body)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	if prepare != nil {
		prepare(req.Header)
	}
	return b.send(req)
}
