package s3

import (
	"errors"
	"net/http"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/buckets"
)

// removalAttempts bounds how often DeleteBucket begins again because the bucket's row has changed meanwhile.
const removalAttempts = 3

// deleteBucket removes an empty bucket. Anything that holds more than its objects is left to the command.
func (c *call) deleteBucket() error {
	for range removalAttempts {
		switch err := c.removeIfEmpty(); {
		case errors.Is(err, wire.ErrPrecondition):
			continue
		case errors.Is(err, buckets.ErrNotEmpty):
			return bucketNotEmpty.errorf("%s has objects: delete them first. Expired objects count until they are swept", c.bucket)
		case err != nil:
			return err
		}

		c.writeHeader(http.StatusNoContent)
		return nil
	}
	return serviceUnavailable.errorf("%s keeps changing: retry", c.bucket)
}

func (c *call) removeIfEmpty() error {
	row, err := c.currentInstance()
	switch {
	case err != nil:
		return err
	case row.Bodies == nil:
		return notImplemented.errorf("%.80s is a cluster or a plain instance, which S3 never removes: use `framedb cluster remove` or `framedb storage remove`", c.bucket)
	case row.Bodies.Set != "":
		return invalidRequest.errorf("%s is a member of the set %s: use `framedb bucket remove`", row.ID, row.Bodies.Set)
	case len(row.Links) > 0:
		return bucketNotEmpty.errorf("%s has the link %q: first run `framedb bucket unlink`", row.ID, row.Links[0].Folder)
	}
	return c.cfg.Control.RemoveEmptyBucket(c.ctx, c.cfg.Buckets.Catalog, row, startTimeout)
}
