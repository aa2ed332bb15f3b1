package config

import (
	"path/filepath"
	"strconv"
	"strings"

	"github.com/knadh/koanf/v2"

	"github.com/framedb/framedb/agent/health/diskspace"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/freespace"
)

const (
	storageMinFreeKey = "storage_min_free"
	spoolMinFreeKey   = "ingest_spool_min_free"

	// kubernetesMinFree is the default of both keys on Kubernetes, in percent. By default, the kubelet
	// evicts pods when less than 10 to 15 % of its disk are free.
	kubernetesMinFree = 20
	// kubernetesLowestFree takes its place while FrameDB has less than its own share; see package diskspace.
	kubernetesLowestFree = 16

	maxMinFreePercent = 90
)

// isMinFreePercent reports whether a key keeps disk space free, and its text ends like 20%.
func isMinFreePercent(key, text string) bool {
	return (key == storageMinFreeKey || key == spoolMinFreeKey) && strings.HasSuffix(text, "%")
}

// takeMinFreePercents removes the values that are shares of a disk, and returns them by key. The
// default in bytes then remains as their lower bound.
//
// Errors: ErrInvalidArgument with the key.
func takeMinFreePercents(k *koanf.Koanf) (map[string]int64, error) {
	percents := map[string]int64{}
	for _, key := range []string{storageMinFreeKey, spoolMinFreeKey} {
		if !k.Exists(key) && k.String("driver") == KubernetesDriver {
			percents[key] = kubernetesMinFree
		}

		text, _ := k.Get(key).(string)
		if !isMinFreePercent(key, text) {
			continue
		}

		percent, err := strconv.ParseInt(strings.TrimSpace(strings.TrimSuffix(text, "%")), 10, 64)
		if err != nil || percent < 0 || percent > maxMinFreePercent {
			return nil, wire.InField(key, wire.Errorf(wire.CodeInvalidArgument,
				"%.60q is not allowed: give a whole percentage up to %d%%, or a size such as 10GiB", text, maxMinFreePercent))
		}
		percents[key] = percent
		k.Delete(key)
	}
	return percents, nil
}

// StorageMinFreeOn returns storage_min_free in bytes, for the disk of a directory.
func StorageMinFreeOn(c *Config, dir string) int64 {
	return max(c.StorageMinFree, shareOfDisk(dir, c.minFreePercents[storageMinFreeKey]))
}

// SpoolMinFree returns ingest_spool_min_free in bytes.
func SpoolMinFree(c *Config) int64 {
	return max(c.IngestSpoolMinFree, shareOfDisk(c.DataDir, c.minFreePercents[spoolMinFreeKey]))
}

// StorageMinimumOn is like StorageMinFreeOn, with the exception for FrameDB's own share.
func StorageMinimumOn(c *Config, dir string) diskspace.Minimum {
	return diskspace.Minimum{Bytes: StorageMinFreeOn(c, dir), Lowest: c.lowestFree(storageMinFreeKey, c.StorageMinFree, dir)}
}

// SpoolMinimum is like SpoolMinFree, with that exception.
func SpoolMinimum(c *Config) diskspace.Minimum {
	return diskspace.Minimum{Bytes: SpoolMinFree(c), Lowest: c.lowestFree(spoolMinFreeKey, c.IngestSpoolMinFree, c.DataDir)}
}

// lowestFree returns 0 unless a key has the value of Kubernetes. It does not matter who has given that
// value, because the chart's values and Config.YAML spell it out.
func (c *Config) lowestFree(key string, atLeast int64, dir string) int64 {
	if c.minFreePercents[key] != kubernetesMinFree || c.Driver != KubernetesDriver {
		return 0
	}
	return max(atLeast, shareOfDisk(dir, kubernetesLowestFree))
}

// shareOfDisk returns a percentage of the file system on which a directory lies or will be created.
func shareOfDisk(dir string, percent int64) int64 {
	if percent == 0 {
		return 0
	}

	disk, err := freespace.Of(dir)
	if err != nil && dir != filepath.Dir(dir) {
		return shareOfDisk(filepath.Dir(dir), percent)
	}
	return disk.Size / 100 * percent
}
