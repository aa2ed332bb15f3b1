package reststore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/transfer/objectstream"
)

// DeleteBatch implements objects.Backend.
func (b *Backend) DeleteBatch(ctx context.Context, keys []objects.Key) map[objects.Key]error {
	var answer objectstream.Results
	res, err := b.post(ctx, "delete-many", objectstream.Keys{Keys: keys}, nil)
	if err == nil {
		answer, err = resultsOf(res, len(keys))
	}

	switch {
	case errors.Is(err, errNoAnswer):
		if !neverSent(err) {
			err = unknown(err)
		}
	case errors.Is(err, wire.ErrUnavailable), errors.Is(err, wire.ErrOverloaded):
		// Nothing was deleted. The client's transport repeats a single delete, because that has no body.
		return nil
	}

	results := make(map[objects.Key]error, len(keys))
	for i, key := range keys {
		results[key] = err
		if err == nil {
			results[key] = answer.Results[i].Err()
		}
	}
	return results
}

// resultsOf reads the answer to a request with so many keys.
func resultsOf(res *http.Response, keys int) (answer objectstream.Results, err error) {
	defer res.Body.Close()
	if err := json.NewDecoder(res.Body).Decode(&answer); err != nil {
		return answer, unknown(err)
	}
	return answer, checkResults(answer, keys)
}

func checkResults(answer objectstream.Results, keys int) error {
	if len(answer.Results) != keys {
		return unknown(fmt.Errorf("the answer has %d results for %d keys", len(answer.Results), keys))
	}
	return nil
}
