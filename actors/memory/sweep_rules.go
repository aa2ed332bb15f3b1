package memory

import (
	"bytes"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/actors/refcount"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// sweepRules caches the per-source rules for the reference count service. A cluster may have
// a million sources, so it rereads only the changed ones.
type sweepRules struct {
	cluster wire.ClusterName

	mu                   sync.Mutex
	rules                map[wire.SourceID]frames.SourceRule
	mappings, ingestions uint64 // the table indexes at which rules was built
	// metadata and sizes cache the last parsed metadata, which most sources share.
	metadata json.RawMessage
	sizes    []string
}

// read returns the rules of the sources that have any. The returned map is never modified.
func (r *sweepRules) read(view *state.View) map[wire.SourceID]frames.SourceRule {
	r.mu.Lock()
	defer r.mu.Unlock()
	mappings, ingestions := view.TableIndex(wire.TableMappings), view.TableIndex(wire.TableIngestions)
	known := r.rules != nil && ingestions == r.ingestions
	if known && mappings == r.mappings {
		return r.rules
	}
	rules := map[wire.SourceID]frames.SourceRule{}
	for _, m := range view.MappingsTo(r.cluster) {
		rule, ruled := r.rules[m.Source]
		if !known || m.ModifyIndex > r.mappings {
			rule, ruled = r.sourceRule(view, m)
		}
		if ruled {
			rules[m.Source] = rule
		}
	}
	r.rules, r.mappings, r.ingestions = rules, mappings, ingestions
	return rules
}

// sourceRule combines the sizes of a mapping's metadata and of the source's ingestion. It
// includes the retention unless the frames go to another target.
func (r *sweepRules) sourceRule(view *state.View, m *wire.Mapping) (rule frames.SourceRule, ruled bool) {
	if in, found := view.Ingestion(m.Source); found {
		rule.Sizes = slices.Clone(in.Sizes)
		if in.Target == "" {
			rule.Keep = frames.Retention{
				Age: time.Duration(in.Retention.Age) * time.Millisecond, Bytes: in.Retention.Bytes, Frames: in.Retention.Frames,
			}
		}
	}
	if !bytes.Equal(m.Metadata, r.metadata) {
		r.metadata, r.sizes = m.Metadata, refcount.Sizes(m.Metadata)
	}
	for _, size := range r.sizes {
		if !slices.Contains(rule.Sizes, size) {
			rule.Sizes = append(rule.Sizes, size)
		}
	}
	return rule, len(rule.Sizes) > 0 || rule.Keep != (frames.Retention{})
}
