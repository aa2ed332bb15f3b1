package jobs

import (
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

// allowShard gives a worker's definition the shard of its hello.
func (s *Service) allowShard(d *definition, shard jobwire.Shard) error {
	if err := shard.Validate(); err != nil || shard.Count == 0 {
		return err
	}

	d.Shard = shard
	return nil
}

// isInShard is always true for a later step, which passes its shard on to the first one.
func (d *definition) isInShard(input objects.Key) bool {
	return d.isLaterStep() || d.Shard.Has(strings.TrimPrefix(string(input), d.Folder))
}

// followsShard reports whether a worker has a shard of a later step whose earlier step exists. That shard may be
// empty, and the results of the others on other agents.
func (s *Service) followsShard(id ID, wanted *definition, members []*wire.PersistentInstance) bool {
	earlier, _, isLaterStep := jobwire.SplitResult(wanted.Folder)
	if !isLaterStep || wanted.Shard.Count == 0 {
		return false
	}

	_, err := s.loadFrom(s.ctx, ID{Bucket: id.Bucket, Name: earlier}, members)
	return !isUnknownJob(err)
}

// withoutShard returns the definition for all shards.
func (d definition) withoutShard() *definition {
	d.Shard = jobwire.Shard{}
	return &d
}
