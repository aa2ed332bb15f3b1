package agent

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/disk/freespace"
	"github.com/framedb/framedb/internal/findings"
	"github.com/framedb/framedb/internal/retry"
	"github.com/framedb/framedb/internal/text/shell"
)

// otherDiskLowPercent is above the share that backups leave free, so the notice comes before they fail.
const otherDiskLowPercent = 10

// otherDisksInterval is the pause between two measurements.
const otherDisksInterval = 5 * time.Second

// otherDisks measures bodies_dir and the directories of backups, if they are not on the disk of the data
// directory. It does that in the background, because they may be mounts that hang.
type otherDisks struct {
	node    wire.NodeName
	dataDir string
	paths   func() []string
	// checkBodies returns why no bucket can be created.
	checkBodies func() error

	mu      sync.Mutex
	spaces  map[string]freespace.Space // guarded by mu; by path; replaced, never changed
	refusal error                      // guarded by mu; of checkBodies
}

func watchOtherDisks(_ context.Context, a *agent) error {
	a.disks = &otherDisks{node: a.node, dataDir: a.cfg.DataDir, checkBodies: a.buckets.CheckWritable}
	a.disks.paths = func() []string {
		paths := []string{a.cfg.BodiesDir}
		for _, target := range a.backups.Targets() {
			if target.Directory != "" {
				paths = append(paths, target.Directory)
			}
		}
		return paths
	}

	a.runLoop("other disks", func(ctx context.Context) {
		for pause := time.Duration(0); retry.Sleep(ctx, pause); pause = retry.NextTick(otherDisksInterval) {
			a.disks.measure()
		}
	})
	return nil
}

func (d *otherDisks) measure() {
	var own unix.Stat_t
	_ = unix.Stat(d.dataDir, &own) // without it, all disks count as others

	spaces := map[string]freespace.Space{}
	for _, path := range d.paths() {
		var dir unix.Stat_t
		if unix.Stat(path, &dir) != nil || dir.Dev == own.Dev {
			continue
		}
		if space, _ := freespace.Of(path); space.Size > 0 {
			spaces[path] = space
		}
	}
	refusal := d.checkBodies()

	d.mu.Lock()
	defer d.mu.Unlock()
	d.spaces, d.refusal = spaces, refusal
}

func (d *otherDisks) latest() (map[string]freespace.Space, error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	return d.spaces, d.refusal
}

// findings has only notices. What a disk refuses, a put or a backup, has a finding of its own.
func (d *otherDisks) findings() (list []wire.Finding) {
	spaces, refusal := d.latest()
	add := func(what, remedy, command string) {
		list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.Disk, Node: d.node, Notice: true, What: what, Remedy: remedy, Command: command})
	}

	if refusal != nil {
		add(wire.AsError(refusal).Message, "Check that its disk is mounted, and the setting bodies_dir.", "")
	}
	for _, path := range slices.Sorted(maps.Keys(spaces)) {
		if space := spaces[path]; space.Free < min(diskLowBelow, space.Size/100*otherDiskLowPercent) {
			add(fmt.Sprintf("node %s has only %d MiB left in %s", d.node, space.Free>>20, path),
				"Free some space on that file system, or enlarge it.", shell.Join("df", "-h", path))
		}
	}
	return list
}

func (d *otherDisks) collect(out gauges) {
	labels := []string{"path"}
	free := prometheus.NewDesc("framedb_other_disk_free_bytes", "Available space of bodies_dir or a backup target, if that has a disk of its own.", labels, nil)
	size := prometheus.NewDesc("framedb_other_disk_size_bytes", "Size of that disk.", labels, nil)

	spaces, _ := d.latest()
	for path, space := range spaces {
		label := strings.ToValidUTF8(path, "?")
		out <- prometheus.MustNewConstMetric(free, prometheus.GaugeValue, float64(space.Free), label)
		out <- prometheus.MustNewConstMetric(size, prometheus.GaugeValue, float64(space.Size), label)
	}
}
