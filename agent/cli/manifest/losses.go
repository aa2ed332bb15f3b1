package manifest

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/yamlfile"
	"github.com/framedb/framedb/internal/memory/metadata"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

// risk is a setting whose new value deletes data if there is any. measure says what it
// deletes, or returns "" for nothing.
type risk struct {
	field   string
	measure func(context.Context, *inventory) (string, error)
}

// quantity returns "" for nothing, and otherwise n with its noun and what follows that.
func quantity(n int64, noun, rest string) string {
	switch {
	case n <= 0:
		return ""
	case n > 1:
		noun += "s"
	}
	return strings.TrimSpace(fmt.Sprint(n, " ", noun, " ", rest))
}

func upTo(amount string) string {
	if amount == "" {
		return ""
	}
	return "up to " + amount
}

// tightens reports whether a limit for which 0 means none becomes stricter.
func tightens(old, wanted int64) bool { return wanted > 0 && (old == 0 || wanted < old) }

// groupRisks compares a group with the record of its name, which need not be permanent yet.
func groupRisks(old wire.GroupRecord, wanted wire.CreateGroup) (risks []risk) {
	add := func(field string, lost func(wire.Group, wire.GroupSource) int64) {
		risks = append(risks, risk{field, func(_ context.Context, inv *inventory) (string, error) {
			n, err := inv.waiting(old.Name, old.Sources, lost)
			return quantity(n, "waiting frame", ""), err
		}})
	}
	if wanted.KeepLast < old.KeepLast {
		add("keep_last", func(_ wire.Group, s wire.GroupSource) int64 { return max(s.Waiting-int64(wanted.KeepLast), 0) })
	}
	if old.Permanent && slices.ContainsFunc(old.Sources, func(s string) bool { return !slices.Contains(wanted.Sources, s) }) {
		add("sources", func(_ wire.Group, s wire.GroupSource) int64 {
			if slices.ContainsFunc(old.Sources, s.Source.Matches) && !slices.ContainsFunc(wanted.Sources, s.Source.Matches) {
				return s.Waiting
			}
			return 0
		})
	}
	if wanted.NodeTag != old.NodeTag { // without a tag, the group chooses its copies again
		risks = append(risks, risk{"node_tag", func(_ context.Context, inv *inventory) (string, error) {
			n, err := inv.waiting(old.Name, old.Sources, func(g wire.Group, s wire.GroupSource) int64 {
				if g.NodeTag == wanted.NodeTag || wanted.NodeTag == "" && len(inv.clustersOf(s.Source)) < 2 {
					return 0
				}
				return s.Waiting
			})
			return upTo(quantity(n, "waiting frame", "")), err
		}})
	}
	return risks
}

// groupRemoval says what a group takes with it.
func groupRemoval(g wire.CreateGroup) risk {
	return risk{measure: func(_ context.Context, inv *inventory) (string, error) {
		n, err := inv.waiting(g.Name, g.Sources, func(_ wire.Group, s wire.GroupSource) int64 { return s.Waiting })
		return quantity(n, "waiting frame", ""), err
	}}
}

// instanceRemoval says what a cluster or a persistent instance takes with it.
var instanceRemoval = risk{measure: func(context.Context, *inventory) (string, error) { return "all its frames and objects", nil }}

// mappingRisks covers the history, which stays behind when a source leaves its cluster. wanted
// is zero for a removal. The newest frame does not count, because any next frame replaces it.
func mappingRisks(old, wanted mapping) []risk {
	before, after := metadata.Parse(old.Metadata).History, metadata.Parse(wanted.Metadata).History
	field := "metadata.history"
	if wanted.Cluster != old.Cluster {
		field, after = "cluster", 1
	}
	if after >= before {
		return nil
	}
	return []risk{{field, func(ctx context.Context, inv *inventory) (string, error) {
		held, err := inv.contentOf(ctx, wire.FrameDBID(old.Cluster))
		return upTo(quantity(min(held.sources[old.Source].frames, int64(before))-int64(after), "frame", "of the history")), err
	}}}
}

// ingestionRisks takes a zero spec for a creation or a removal. ttl_ms and record.keep_ms are
// safe, because they apply only to what is stored later.
func ingestionRisks(source wire.SourceID, old, wanted wire.IngestionSpec) (risks []risk) {
	before, after := retentionOf(old), retentionOf(wanted)
	add := func(field, rest string, lost func(sourceContent) int64) {
		risks = append(risks, risk{field, func(ctx context.Context, inv *inventory) (string, error) {
			var n int64
			for _, cluster := range inv.clustersOf(source) {
				held, err := inv.contentOf(ctx, wire.FrameDBID(cluster))
				if err != nil {
					return "", err
				}
				n += max(lost(held.sources[source]), 0)
			}
			return quantity(n, "frame", rest), nil
		}})
	}
	if tightens(before.Age, after.Age) {
		add("retention.age_ms", "at that age", func(s sourceContent) int64 { return s.frames })
	}
	if tightens(before.Bytes, after.Bytes) {
		add("retention.bytes", "of average size", func(s sourceContent) int64 { return excess(s.frames, s.bytes, s.bytes-after.Bytes) })
	}
	if tightens(before.Frames, after.Frames) {
		add("retention.frames", "", func(s sourceContent) int64 { return s.frames - after.Frames })
	}
	if old.Record != nil && wanted.Record == nil {
		risks = append(risks, risk{"record", func(_ context.Context, inv *inventory) (string, error) {
			n, err := inv.waiting(recorded.Group(source), []string{string(source)}, func(g wire.Group, s wire.GroupSource) int64 {
				if len(g.Consumers) > 0 { // a running recorder always has some frames to take
					return 0
				}
				return s.Waiting
			})
			return quantity(n, "frame", "waiting to be recorded"), err
		}})
	}
	return risks
}

// retentionOf returns the limits that apply. With a target, none do.
func retentionOf(spec wire.IngestionSpec) wire.Retention {
	if spec.Target != "" {
		return wire.Retention{}
	}
	return spec.Retention
}

// excess returns how many of n items, which have size bytes together, must go to free some bytes.
func excess(n, size, free int64) int64 {
	if free <= 0 || size == 0 {
		return 0
	}
	return min(n, int64(math.Ceil(float64(free)/float64(size)*float64(n))))
}

// nearlyFull is the share of max_memory above which waiting frames are dropped, and the share
// of storage_size above which recordings are deleted.
const nearlyFull = 0.9

func clusterRisks(old wire.Cluster, wanted cluster) (risks []risk) {
	add := func(field string, lost func(*inventory, content) string) {
		risks = append(risks, risk{field, func(ctx context.Context, inv *inventory) (string, error) {
			held, err := inv.contentOf(ctx, wire.FrameDBID(old.Name))
			return lost(inv, held), err
		}})
	}
	spec := old.ClusterSpec
	wanted.ApplyTo(&spec)
	if old.Backup && !spec.Backup {
		add("backup", func(_ *inventory, held content) string { return held.describe("the copy on disk of ") })
	}
	switch {
	case evictable(spec) > evictable(old.ClusterSpec):
		field := "max_memory_policy"
		if spec.MaxMemoryPolicy == old.MaxMemoryPolicy {
			field = "max_memory"
		}
		add(field, func(_ *inventory, held content) string { return held.describe("once the cluster is full, up to ") })
	case tightens(old.MaxMemory, spec.MaxMemory):
		add("max_memory", func(inv *inventory, held content) string {
			switch {
			case float64(held.memory()) < nearlyFull*float64(spec.MaxMemory):
				return ""
			case evictable(spec) > 0:
				return held.describe("up to ")
			}
			return upTo(quantity(inv.framesOfGroups(held), "frame", "of groups and histories"))
		})
	}
	return risks
}

// evictable ranks what a cluster may evict: nothing, keys with a TTL, or all keys.
func evictable(spec wire.ClusterSpec) int {
	switch {
	case spec.MaxMemory == 0 || spec.MaxMemoryPolicy == "noeviction":
		return 0
	case strings.HasPrefix(spec.MaxMemoryPolicy, "volatile-"):
		return 1
	}
	return 2
}

// limitOf returns the setting that bounds an instance's recordings, and its bytes.
func limitOf(spec wire.StorageSpec) (field string, bytes int64) {
	switch {
	case spec.Bodies != nil:
		return "size", yamlfile.StorageBytes(spec.Bodies.Size)
	case spec.External != nil:
		return "", math.MaxInt64
	}
	return "storage_size", yamlfile.StorageBytes(spec.StorageSize)
}

func storageRisks(id wire.FrameDBID, old, wanted wire.StorageSpec) (risks []risk) {
	risks = ruleRisks(id, old.ExpiryRules(), wanted.ExpiryRules())

	field, size := limitOf(wanted)
	if _, before := limitOf(old); size < before {
		risks = append(risks, risk{field, func(ctx context.Context, inv *inventory) (string, error) {
			held, err := inv.contentOf(ctx, id)
			n := excess(held.segments, held.segmentBytes, held.bytes-int64(nearlyFull*float64(size)))
			return quantity(n, "segment", "of recordings, of average size"), err
		}})
	}
	if wanted.External == nil && !wanted.Layout().IsBucket() && wanted.Replicas.TiKV < old.Replicas.TiKV { // fewer volumes hold less, by an amount that only TiKV knows
		risks = append(risks, risk{"replicas.tikv", func(ctx context.Context, inv *inventory) (string, error) {
			if !slices.ContainsFunc(inv.live.storage, func(s wire.PersistentInstance) bool { return s.ID == id && s.Status.Engine == wire.EngineTiDB }) {
				return "", nil
			}
			held, err := inv.contentOf(ctx, id)
			return upTo(quantity(held.segments, "segment", "of recordings")), err
		}})
	}
	var kept int64
	plan := wanted.Backup
	if old.Backup != nil && plan != nil && old.Backup.Target == plan.Target {
		kept = int64(old.Backup.Keep)
	}
	if plan != nil && tightens(kept, int64(plan.Keep)) {
		risks = append(risks, risk{"backup.keep", func(ctx context.Context, inv *inventory) (string, error) {
			n, err := inv.scheduledBackups(ctx, id, wire.BackupTargetName(plan.Target))
			return quantity(n+1-int64(plan.Keep), "backup", "after the next one"), err
		}})
	}
	return risks
}
