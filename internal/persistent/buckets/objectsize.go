package buckets

import (
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/units"
)

// MaxObjectSize returns the size of the largest object that an instance takes. p is nil for a cluster.
func MaxObjectSize(p *wire.PersistentInstance) int64 {
	if p == nil || !p.Layout().IsBucket() {
		return objects.MaxSize
	}
	return objects.MaxBucketSize
}

// CheckObjectSize returns an ErrTooLarge if size is above MaxObjectSize.
func CheckObjectSize(p *wire.PersistentInstance, size int64) error {
	switch {
	case size <= objects.MaxSize:
		return nil
	case p == nil || !p.Layout().IsBucket():
		return wire.Errorf(wire.CodeTooLarge, "an object has at most %s in this instance: use a bucket, which takes %s",
			units.FormatSize(objects.MaxSize), units.FormatSize(objects.MaxBucketSize))
	case size > objects.MaxBucketSize:
		return wire.Errorf(wire.CodeTooLarge, "an object has at most %s: split the file, or show it with framedb bucket link",
			units.FormatSize(objects.MaxBucketSize))
	}
	return nil
}
