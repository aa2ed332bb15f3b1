package s3

import (
	"net/http"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// deleteBucket removes an empty bucket. Anything that holds more than its objects is left to the command.
func (c *call) deleteBucket() error {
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

	if row.Status.Phase != wire.PhaseRemoving {
		if err := c.checkEmpty(); err != nil {
			return err
		}
	}
	if err := c.cfg.Control.RemoveEmptyBucket(c.ctx, row.ID, startTimeout); err != nil {
		return err
	}

	c.writeHeader(http.StatusNoContent)
	return nil
}

func (c *call) checkEmpty() error {
	for entry, err := range c.store.All(c.ctx, objects.ListOptions{Limit: 1}) {
		if err != nil {
			return err
		}
		return bucketNotEmpty.errorf("%s has objects, such as %q: delete them first", c.bucket, entry.Key)
	}
	return nil
}
