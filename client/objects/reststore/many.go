package reststore

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/storage/objectstream"
)

var _ objects.BatchGetter = (*Backend)(nil)

// GetBatch implements objects.BatchGetter. It returns nothing if the agent is too old for that request.
func (b *Backend) GetBatch(ctx context.Context, keys []objects.Key, limit int64) map[objects.Key]objects.Content {
	res, err := b.askForMany(ctx, keys)
	if err != nil {
		return nil
	}
	defer res.Body.Close()

	contents := make(map[objects.Key]objects.Content, len(keys))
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

		switch {
		case line.Error != nil:
			if line.Error.Code != wire.CodeTooLarge && objectstream.IsAboutOneObject(line.Error) {
				contents[line.Key] = objects.Content{Err: line.Error}
			}
		case line.Size <= limit && (line.Linked || objects.SumOf(data) == line.Sum):
			contents[line.Key] = objects.Content{Info: line.Info, Data: data}
		}
	}
}

func (b *Backend) askForMany(ctx context.Context, keys []objects.Key) (*http.Response, error) {
	var body bytes.Buffer
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false) // the longest list must fit into wire.MaxBody
	if err := encoder.Encode(objectstream.Keys{Keys: keys}); err != nil {
		return nil, err
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(b.base, "objects")+"get-many", &body)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	return b.send(req)
}
