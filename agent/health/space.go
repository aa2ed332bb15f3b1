package health

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/freespace"
	"github.com/framedb/framedb/internal/lib/naming"
	"github.com/framedb/framedb/internal/lib/shell"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/routing/pool"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// SpaceInterval is the pause between two measurements. Instances that share a disk can
	// exceed storage_min_free by what they write in that time.
	SpaceInterval = time.Second
	// spaceTimeout limits the queries of one instance.
	spaceTimeout = 5 * time.Second
	// An instance is reported above nearlyFull percent of its size.
	nearlyFull = 90
	// An instance is reported as full with less room than minRoom.
	minRoom = 1 << 20
	// An idle instance is not measured again if it had this much room.
	ampleRoom = 64 << 20
)

// SpaceMonitor tells the persistent instances on this node's disk how much they may write, and
// reports the node's instances that run out of space.
type SpaceMonitor struct {
	Node    wire.NodeName
	Dir     string
	LimitOn func(dir string) DiskLimit
	View    func() *state.View
	Objects *pool.Pool
	Locator pool.Locator
	Buckets *buckets.Service
	// RoomOn returns what a node may still write for instances with three copies.
	RoomOn func(wire.NodeName) (room MemberRoom, isKnown bool)
	// Local is true for the process driver. On Kubernetes, an instance outside the agent's pod has TiKV's volumes.
	Local  bool
	meters sync.Map // of meterKey to *tikv.Meter
	// hadRoom says for each instance whether its last measurement has found ampleRoom.
	hadRoom sync.Map
	Log     *slog.Logger
	// Trims reports whether recordings keep an instance nearly full, which has its own finding. It may be nil.
	Trims func(wire.FrameDBID) bool

	mu     sync.Mutex
	latest []wire.Finding // guarded by mu
}

// dirOf returns a directory on the disk of an instance's database.
func (s *SpaceMonitor) dirOf(p *wire.PersistentInstance) string {
	if folder := s.Buckets.Folders().Dir(p); folder != nil && p.Status.InFolder {
		return folder.Path()
	}
	return s.Dir
}

func (s *SpaceMonitor) Disk(dir string) (sqlstore.Disk, error) {
	disk, err := freespace.Of(dir)
	if err != nil {
		return sqlstore.Disk{}, fmt.Errorf("measure the free space in %s: %w", dir, err)
	}

	minFree, whyFull := s.LimitOn(dir)()
	return sqlstore.Disk{Free: disk.Free + s.Buckets.Cache().Objects().Reclaimable(dir), MinFree: minFree, WhyFull: whyFull}, nil
}

func (s *SpaceMonitor) MeasureAll(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, spaceTimeout)
	defer cancel()
	instances := s.View().PersistentInstances()
	found := make([][]wire.Finding, len(instances))
	ofBuckets := make([][]wire.Finding, len(instances))
	if !s.Local {
		s.forgetMeters(instances)
	}
	var queries errgroup.Group
	for i, p := range instances {
		if measuringNode(p) != s.Node || !(findings.Answers(p) || p.Layout().HasCopies) {
			continue
		}
		if hadRoom, _ := s.hadRoom.Load(p.ID); hadRoom == true && s.Buckets.IsIdle(p) && buckets.Limit(p) == 0 {
			continue
		}
		if p.Layout().IsBucket() {
			queries.Go(func() (err error) {
				ofBuckets[i], err = s.measureBucket(ctx, p)
				return err
			})
		}
		if p.External == nil {
			measure := s.measureVolumes
			if s.Local || p.InAgentPod() || p.Layout().HasCopies {
				measure = s.measure
			}
			queries.Go(func() (err error) {
				found[i], err = measure(ctx, p)
				return err
			})
		}
	}
	if err := queries.Wait(); err != nil {
		s.Log.Debug("the space of a persistent instance could not be measured", "err", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latest = findings.Merge(append(found, ofBuckets...)...)
}

// measure sets the room of one instance and returns its findings.
func (s *SpaceMonitor) measure(ctx context.Context, p *wire.PersistentInstance) (found []wire.Finding, err error) {
	disk, err := s.Disk(s.dirOf(p))
	if err != nil {
		return nil, err
	}
	disks := s.memberDisks(p, disk)
	limit := limitingDisk(disks)
	if !p.Status.InFolder { // measureBucket looks at the folder
		found = s.unwritable(p, s.Dir)
	}

	room, err := s.Objects.SetRoom(ctx, p.ID, limit.Disk)
	if err != nil {
		return found, err
	}
	s.hadRoom.Store(p.ID, room >= ampleRoom)
	if room < minRoom {
		found = append(found, s.fullDiskFinding(p, limit.node, s.dirOf(p)))
	} else if len(disks) == copies.Count && disks[0].room() < minRoom {
		found = append(found, fullMemberFinding(p, disks[0].node))
	}
	if p.Layout().IsBucket() {
		return found, nil // its size is not that of its database
	}
	found = append(found, s.sizeAboveDisk(p)...)

	used, err := s.Objects.Usage(ctx, p.ID)
	if size := bytesOf(p.StorageSize); err == nil && float64(used) > size*nearlyFull/100 && !s.isTrimmed(p.ID) {
		found = append(found, wire.Finding{Grade: wire.GradeWarning, Check: findings.Disk, Node: s.Node, Storage: p.ID,
			What:   fmt.Sprintf("persistent instance %s uses %.0f %% of its size of %s", p.ID, 100*float64(used)/size, p.StorageSize),
			Remedy: "Delete objects, or raise --size.", Command: fmt.Sprintf("framedb storage update %s --size %dGi", p.ID, used>>29+1)})
	}
	return found, err
}

// fullDiskFinding reports that an instance refuses puts. The full disk may be that of another member,
// whose paths this node does not know. ownDir is on this node's disk.
func (s *SpaceMonitor) fullDiskFinding(p *wire.PersistentInstance, full wire.NodeName, ownDir string) wire.Finding {
	f := wire.Finding{Grade: wire.GradeWrong, Check: findings.Disk, Node: s.Node, Storage: p.ID,
		What: fmt.Sprintf("%s refuses puts: the disk of node %s is full, apart from storage_min_free", naming.Instance(p), full)}
	if full != s.Node {
		f.Remedy = fmt.Sprintf("Delete objects, or free some space on node %s.", full)
		return f
	}

	f.Remedy, f.Command = s.fullDiskRemedy(p, ownDir), shell.Join("df", "-h", ownDir)
	return f
}

func (s *SpaceMonitor) fullDiskRemedy(p *wire.PersistentInstance, dir string) string {
	if findings.NeverFreesSpace(p) {
		return fmt.Sprintf("TiDB's embedded store never frees the space of deleted objects. Enlarge the disk, or create an instance on MariaDB, "+
			"copy with framedb object cp %s/ NEW/, and remove this one.", p.ID)
	}
	if _, why := s.LimitOn(dir)(); why != "" {
		return strings.ToUpper(why[:1]) + why[1:] + "."
	}
	return "Delete objects, or free some space on that file system."
}

// sizeAboveDisk reports an instance whose recordings will fill the disk before they reach its size.
func (s *SpaceMonitor) sizeAboveDisk(p *wire.PersistentInstance) []wire.Finding {
	space, _ := freespace.Of(s.Dir)
	disk := float64(space.Size)
	if disk == 0 || bytesOf(p.StorageSize) <= disk {
		return nil
	}

	for _, row := range s.View().Ingestions() {
		if row.Record != nil && row.Record.Instance == p.ID {
			return []wire.Finding{{Grade: wire.GradeWarning, Notice: true, Check: findings.Disk, Node: s.Node, Storage: p.ID,
				What: fmt.Sprintf("persistent instance %s has a --size of %s, but the disk of node %s has only %.1f GiB: recordings may fill it",
					p.ID, p.StorageSize, s.Node, disk/(1<<30)),
				Remedy: "Enlarge the disk, or lower --record-keep.", Command: shell.Join("df", "-h", s.Dir)}}
		}
	}
	return nil
}

func (s *SpaceMonitor) Findings() []wire.Finding {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.latest
}

// bytesOf converts a size that wire.StorageSpec.Validate accepts.
func bytesOf(size string) float64 {
	unit := strings.TrimLeft(size, "0123456789")
	n, _ := strconv.ParseFloat(strings.TrimSuffix(size, unit), 64)
	if unit == "" {
		return n
	}
	base := 1000.0
	if strings.HasSuffix(unit, "i") {
		base = 1024
	}
	return n * math.Pow(base, float64(strings.Index("KMGTP", strings.ToUpper(unit[:1]))+1))
}

// measureBucket returns the findings of a bucket that this node owns, apart from those of its database's disk.
func (s *SpaceMonitor) measureBucket(ctx context.Context, p *wire.PersistentInstance) (found []wire.Finding, err error) {
	if dir := s.Buckets.Folders().Dir(p); dir != nil && p.Layout().Kind != wire.FilesOnMembers { // a member reports its own disk
		found = s.unwritable(p, dir.Path())
		if room, err := dir.Room(); err == nil && room < minRoom {
			found = append(found, wire.Finding{Grade: wire.GradeWrong, Check: findings.Disk, Node: s.Node, Storage: p.ID,
				What:   fmt.Sprintf("bucket %s refuses large objects: its disk on node %s is full, apart from storage_min_free", p.ID, s.Node),
				Remedy: s.fullDiskRemedy(p, dir.Path()), Command: shell.Join("df", "-h", dir.Path())})
		}
	}

	limit := float64(buckets.Limit(p))
	if limit == 0 || s.isTrimmed(p.ID) {
		return found, nil
	}

	used, err := s.Objects.Usage(ctx, p.ID)
	if percent := 100 * float64(used) / limit; err == nil && percent > nearlyFull {
		found = append(found, wire.Finding{Grade: wire.GradeWarning, Check: findings.Disk, Node: s.Node, Storage: p.ID,
			What:   fmt.Sprintf("bucket %s uses %.0f %% of its size of %s, beyond which it refuses puts", p.ID, percent, p.Bodies.Size),
			Remedy: "Delete objects, or raise --size.", Command: findings.DoubleSize(p)})
	}
	return found, err
}

// unwritable returns a finding if an instance cannot make files in its folder, although there may be space.
func (s *SpaceMonitor) unwritable(p *wire.PersistentInstance, folder string) []wire.Finding {
	why, remedy := folders.WhyUnwritable(folder)
	if why == "" {
		return nil
	}

	return []wire.Finding{{Grade: wire.GradeWrong, Check: findings.Disk, Node: s.Node, Storage: p.ID,
		What:   fmt.Sprintf("%s cannot make new files, so puts fail: %s on node %s %s", naming.Instance(p), folder, s.Node, why),
		Remedy: remedy, Command: shell.Join("df", "-i", folder)}}
}

// DiskLimit is diskspace.Disk.Limit for one setting.
type DiskLimit func() (minFree int64, whyFull string)

func (s *SpaceMonitor) isTrimmed(id wire.FrameDBID) bool { return s.Trims != nil && s.Trims(id) }
