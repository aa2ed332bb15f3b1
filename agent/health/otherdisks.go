package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/freespace"
	"github.com/framedb/framedb/internal/lib/shell"
)

// otherDiskLowPercent is above the share that backups leave free, so the notice comes before they fail.
const otherDiskLowPercent = 10

// OtherDisksInterval is the pause between two measurements.
const OtherDisksInterval = 5 * time.Second

// OtherDisks measures bodies_dir and the directories of backups, if they are not on the disk of the data
// directory. It does that in the background, because they may be mounts that hang.
type OtherDisks struct {
	Node    wire.NodeName
	DataDir string
	Paths   func() []string
	// CheckBodies returns why no bucket can be created.
	CheckBodies func() error

	mu      sync.Mutex
	spaces  map[string]freespace.Space // guarded by mu; by path; replaced, never changed
	refusal error                      // guarded by mu; of CheckBodies
}

func (d *OtherDisks) Measure() {
	var own unix.Stat_t
	_ = unix.Stat(d.DataDir, &own) // without it, all disks count as others

	spaces := map[string]freespace.Space{}
	for _, path := range d.Paths() {
		var dir unix.Stat_t
		if unix.Stat(path, &dir) != nil || dir.Dev == own.Dev {
			continue
		}
		if space, _ := freespace.Of(path); space.Size > 0 {
			spaces[path] = space
		}
	}
	refusal := d.CheckBodies()

	d.mu.Lock()
	defer d.mu.Unlock()
	d.spaces, d.refusal = spaces, refusal
}

func (d *OtherDisks) latest() (map[string]freespace.Space, error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	return d.spaces, d.refusal
}

// Findings has only notices. What a disk refuses, a put or a backup, has a finding of its own.
func (d *OtherDisks) Findings() (list []wire.Finding) {
	spaces, refusal := d.latest()
	add := func(what, remedy, command string) {
		list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.Disk, Node: d.Node, Notice: true, What: what, Remedy: remedy, Command: command})
	}

	if refusal != nil {
		add(wire.AsError(refusal).Message, "Check that its disk is mounted, and the setting bodies_dir.", "")
	}
	for _, path := range slices.Sorted(maps.Keys(spaces)) {
		if space := spaces[path]; space.Free < min(diskLowBelow, space.Size/100*otherDiskLowPercent) {
			add(fmt.Sprintf("node %s has only %d MiB left in %s", d.Node, space.Free>>20, path),
				"Free some space on that file system, or enlarge it.", shell.Join("df", "-h", path))
		}
	}
	return list
}

func (d *OtherDisks) collect(out gauges) {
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
