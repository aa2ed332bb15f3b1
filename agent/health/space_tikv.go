package health

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/naming"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/persistent/tikv"
)

// Usage returns the bytes that an instance uses, and the bytes of objects that fit into it.
func (s *SpaceMonitor) Usage(ctx context.Context, p *wire.PersistentInstance) (used, size float64, err error) {
	if p.Layout().IsBucket() {
		n, err := s.Objects.Usage(ctx, p.ID)
		return float64(n), float64(buckets.Limit(p)), err
	}
	if s.Local {
		n, err := s.Objects.Usage(ctx, p.ID)
		return float64(n), bytesOf(p.StorageSize), err
	}
	space, err := s.volumes(ctx, p)
	return float64(space.Used), float64(space.ForObjects()), err
}

// meterKey tells an instance from an earlier one with its ID, and from its earlier settings.
type meterKey struct {
	id         wire.FrameDBID
	created    uint64
	generation uint64
}

func meterKeyOf(p *wire.PersistentInstance) meterKey {
	return meterKey{p.ID, p.CreateIndex, p.Generation}
}

// volumes measures the TiKV servers of an instance. It connects only if the last measurement is old.
func (s *SpaceMonitor) volumes(ctx context.Context, p *wire.PersistentInstance) (tikv.Space, error) {
	at, err := s.Locator.Locate(ctx, p.ID)
	if err != nil {
		return tikv.Space{}, err
	}
	if len(at.Passwords) == 0 {
		return tikv.Space{}, errors.New("the instance has no password")
	}
	connector, err := sqlstore.Connector(sqlstore.Server{Address: at.Address, User: at.User, Password: at.Passwords[0], Database: at.Database}.DSN())
	if err != nil {
		return tikv.Space{}, err
	}
	db := sql.OpenDB(connector)
	defer db.Close()
	meter, _ := s.meters.LoadOrStore(meterKeyOf(p), new(tikv.Meter))
	return meter.(*tikv.Meter).Measure(ctx, db)
}

// forgetMeters keeps only the meters of these instances.
func (s *SpaceMonitor) forgetMeters(instances []*wire.PersistentInstance) {
	current := map[any]bool{}
	for _, p := range instances {
		current[meterKeyOf(p)] = true
	}
	for key := range s.meters.Range {
		if !current[key] {
			s.meters.Delete(key)
		}
	}
}

// measureVolumes returns the findings of an instance on TiKV.
func (s *SpaceMonitor) measureVolumes(ctx context.Context, p *wire.PersistentInstance) ([]wire.Finding, error) {
	space, err := s.volumes(ctx, p)
	if err != nil {
		return nil, err
	}
	return volumeFindings(p, space), nil
}

func volumeFindings(p *wire.PersistentInstance, space tikv.Space) []wire.Finding {
	f := wire.Finding{Check: findings.Disk, Storage: p.ID, Command: findings.DoubleVolumes(p),
		Remedy: "Delete objects; TiKV frees their space after 10 minutes at the earliest, and that of large ones only when half of a file is dead. Or raise --size, if the storage class allows expansion."}
	switch {
	case space.Room() < minRoom:
		f.Grade, f.What = wire.GradeWrong, fmt.Sprintf("%s refuses puts: its TiKV volumes are full, apart from what deletes need", naming.Instance(p))
	case space.Used > space.Usable/100*nearlyFull:
		f.Grade, f.What = wire.GradeWarning, fmt.Sprintf("%s uses %d %% of the %.1f GiB that fit on its TiKV volumes",
			naming.Instance(p), 100*space.Used/space.Usable, float64(space.Usable)/(1<<30))
	default:
		return nil
	}
	return []wire.Finding{f}
}
