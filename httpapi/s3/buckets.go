package s3

import (
	"encoding/xml"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/raftstore/state"
)

// maxBuckets is the largest page of ListBuckets.
const maxBuckets = 10_000

// openBucket returns the store of an instance. Like the REST API, it also accepts the ID of
// a cluster's member.
func (c *call) openBucket(name string) (*objects.Store, error) {
	id := wire.FrameDBID(name)
	if err := c.caller.Scope.Instance(id); err != nil {
		return nil, err
	}
	exists := func(v *state.View) bool { return hasBucket(v, name) }
	if v := c.cfg.Control.ViewWith(c.ctx, exists); !exists(v) {
		if err := control.RefuseAnySet(v, id); err != nil {
			return nil, noSuchBucket.errorf("%s", wire.AsError(err).Message)
		}

		e := noSuchBucket.errorf("there is no instance %.80q: create it with `framedb bucket create`, `framedb storage create` or `framedb cluster create`", name)
		if c.bucketInHost && name == c.bucket {
			e.Message += "; if the host name has no bucket, add it to s3_domains in the agents' configuration"
		}
		return nil, e
	}
	return c.cfg.Objects.Store(id), nil
}

func hasBucket(v *state.View, name string) bool {
	_, persistent := v.Persistent(wire.FrameDBID(name))
	_, cluster := v.Cluster(wire.ClusterName(name))
	_, member := v.Instance(wire.FrameDBID(name))
	return persistent || cluster || member
}

type bucketEntry struct {
	Name         string
	CreationDate string
}

func (c *call) listBuckets() error {
	limit, err := c.limit("max-buckets", maxBuckets)
	if err != nil {
		return err
	}
	var names []string
	view := c.cfg.Store.View()
	for _, p := range view.PersistentInstances() {
		names = append(names, string(p.ID))
	}
	for _, cluster := range view.Clusters() {
		names = append(names, string(cluster.Name))
	}
	slices.Sort(names)
	result := struct {
		Owner             owner
		Buckets           struct{ Bucket []bucketEntry }
		Prefix            string `xml:",omitempty"`
		ContinuationToken string `xml:",omitempty"`
	}{Owner: bucketOwner, Prefix: c.query.Get("prefix")}
	after := c.query.Get("continuation-token")
	names = slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		return name <= after || !strings.HasPrefix(name, result.Prefix) || c.caller.Scope.Instance(wire.FrameDBID(name)) != nil
	})
	if limit > 0 && len(names) > limit {
		names, result.ContinuationToken = names[:limit], names[limit-1]
	}
	for _, name := range names {
		// Clients require a date, but FrameDB does not record when an instance was created.
		result.Buckets.Bucket = append(result.Buckets.Bucket, bucketEntry{name, xmlTime(time.Time{})})
	}
	return c.respond("ListAllMyBucketsResult", result)
}

// headBucket has nothing to add, because every call on a bucket checks that it exists.
func (c *call) headBucket() error { return nil }

// getBucketLocation returns the empty location, which means us-east-1.
func (c *call) getBucketLocation() error { return c.respond("LocationConstraint", xml.CharData(nil)) }

// owner is the owner of buckets and uploads. Some clients require one.
type owner struct{ ID, DisplayName string }

var bucketOwner = owner{"framedb", "framedb"}
