package s3

import (
	"cmp"
	"errors"
	"net/http"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

const (
	// maxDeletes limits the keys of one DeleteObjects, as in S3.
	maxDeletes = 1000
	// parallelDeletes is how many objects or parts one call deletes at a time.
	parallelDeletes = 4
)

func (c *call) deleteObject() error {
	if err := c.deleteKey(c.key, c.r.Header.Get("If-Match")); err != nil {
		return err
	}
	c.writeHeader(http.StatusNoContent)
	return nil
}

// deleteKey removes an object. Without a condition, a missing object is not an error.
func (c *call) deleteKey(key objects.Key, ifMatch string) error {
	condition, err := writeCondition(c.ctx, c.store, key, ifMatch, "")
	if err != nil {
		return err
	}
	if err := c.store.Delete(c.ctx, key, condition); !isMissing(err) {
		return err
	}
	return nil
}

type deleteEntry struct {
	Key     string
	Code    string `xml:",omitempty"`
	Message string `xml:",omitempty"`
}

func (c *call) deleteObjects() error {
	doc, err := c.document("Delete", "Object", maxDeletes)
	if err != nil {
		return err
	}
	return c.respondSlowly("DeleteResult", func() (any, error) {
		var result struct{ Deleted, Error []deleteEntry }
		for i, err := range c.deleteItems(doc.items) {
			entry := deleteEntry{Key: doc.items[i]["Key"]}
			if err != nil {
				e := c.explain(err)
				entry.Code, entry.Message = e.Code, e.Message
				result.Error = append(result.Error, entry)
				continue
			}
			c.deleted = append(c.deleted, entry.Key)
			if doc.fields["Quiet"] != "true" {
				result.Deleted = append(result.Deleted, entry)
			}
		}
		return result, nil
	})
}

// deleteItems returns the outcome for each item. It gives up once the instance is
// unavailable, because each further attempt would wait for it again.
func (c *call) deleteItems(items []map[string]string) []error {
	outcomes := make([]error, len(items))
	var keys []objects.Key
	var plain, conditional []int
	for i, item := range items {
		outcomes[i] = c.checkItem(item)
		switch {
		case outcomes[i] != nil:
		case item["ETag"] != "":
			conditional = append(conditional, i)
		default:
			plain, keys = append(plain, i), append(keys, objects.Key(item["Key"]))
		}
	}

	results, _ := c.store.DeleteMany(c.ctx, keys)
	for n, i := range plain {
		if !isMissing(results[n]) {
			outcomes[i] = results[n]
		}
	}

	group, available := errgroup.WithContext(c.ctx)
	group.SetLimit(parallelDeletes)
	for _, i := range conditional {
		group.Go(func() error {
			if available.Err() != nil {
				outcomes[i] = serviceUnavailable.errorf("the instance is unavailable; retry later")
			} else if outcomes[i] = c.deleteKey(objects.Key(items[i]["Key"]), items[i]["ETag"]); errors.Is(outcomes[i], wire.ErrUnavailable) {
				return outcomes[i]
			}
			return nil
		})
	}
	group.Wait() // its error is among the outcomes
	return outcomes
}

func (c *call) checkItem(item map[string]string) error {
	for name := range item {
		if name != "Key" && name != "ETag" && name != "VersionId" {
			return notImplemented.errorf("FrameDB does not support the condition %.40q: use ETag", name)
		}
	}
	return cmp.Or(c.allowTarget(objects.Key(item["Key"])), checkVersion(item["VersionId"]))
}
