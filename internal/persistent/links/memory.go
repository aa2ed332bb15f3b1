package links

import (
	"context"
	"encoding/json"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/shell"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// maxWitnesses is how many names a scan remembers.
const maxWitnesses = 16

// memory is what the bucket's database keeps of a link, beside its files. Only the link's scanner writes it.
type memory struct {
	// Origin, Root and Witnesses tell a missing mount from deleted files: the origin that was scanned,
	// its tree's identity, and some random names of its files.
	Origin    string   `json:"origin"`
	Root      string   `json:"root,omitempty"`
	Witnesses []string `json:"witnesses,omitempty"`
	// Grant is nil for S3, and until a link of an older version gets its first look.
	Grant *grant `json:"grant,omitempty"`

	// Scanned is the link's modify index at its last whole scan, and Last is that scan.
	Scanned uint64         `json:"scanned,omitempty"`
	Last    *wire.LinkScan `json:"last,omitempty"`
	// Parts has the counts of what the last scans of some directories and patterns have left out, for the status of their jobs.
	Parts map[string][]wire.LeftOut `json:"parts,omitempty"`
	// IsOnDemand is true until the first whole scan, for a link that was made for some of its files. Last counts those.
	IsOnDemand bool `json:"on_demand,omitempty"`
	// IsScanning stays true if the agent dies, until the next scan ends.
	IsScanning bool `json:"scanning,omitempty"`
	// Problem says why the link is unavailable.
	Problem string `json:"problem,omitempty"`
}

// memoryIn returns an empty memory for a link that is new, or whose state cannot be read. A scan replaces that.
func (l *link) memoryIn(states map[bodies.LinkID][]byte) memory {
	var m memory
	if json.Unmarshal(states[l.id()], &m) != nil {
		return memory{Origin: l.Origin, IsOnDemand: l.beginsOnDemand()}
	}
	if m.Origin != l.Origin {
		return memory{Origin: l.Origin, IsOnDemand: m.IsOnDemand}
	}
	return m
}

func (l *link) recall(ctx context.Context) (m memory, err error) {
	err = l.service.withTables(ctx, l.bucket, func(tables bodies.LinkTables) error {
		states, err := tables.States(ctx)
		m = l.memoryIn(states)
		return err
	})
	return m, err
}

func (l *link) remember(ctx context.Context, m memory) error {
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return l.service.withTables(ctx, l.bucket, func(tables bodies.LinkTables) error { return tables.SaveState(ctx, l.id(), text) })
}

// checkRoot fails if the origin is not what was linked, or looks like a missing mount.
func (l *link) checkRoot(ctx context.Context, t tree, m memory) error {
	if _, err := l.checkGrant(t, m); err != nil {
		return err
	}
	return l.checkWitnesses(ctx, t, m)
}

// checkWitnesses fails if the origin looks like a missing mount: it is not the one that was scanned, and has
// none of the remembered files. FrameDB cannot put a marker there.
func (l *link) checkWitnesses(ctx context.Context, t tree, m memory) error {
	if len(m.Witnesses) == 0 || t.identity() == m.Root {
		return nil
	}

	for _, name := range m.Witnesses {
		if _, err := t.stat(ctx, name); err == nil || ctx.Err() != nil {
			return err
		}
	}

	return unavailable("%s is not what node %s has scanned, and has none of its files, such as %q: its mount may be missing. "+
		"Mount it again, or accept that the files are gone with %s",
		l.Origin, l.scanner, m.Witnesses[0], l.forceCommand())
}

// forceCommand returns the command that accepts the origin as it is now.
func (l *link) forceCommand() string {
	return shell.Join("framedb", "bucket", "scan", l.String(), "--force") + l.service.cfg.AddrFlag
}

// isScanned reports whether the listing shows a whole scan of the link as it is now.
func (l *link) isScanned(m memory) bool { return m.Scanned == l.ModifyIndex }

func (l *link) status(m memory) wire.LinkStatus {
	status := wire.LinkStatus{Bucket: l.bucket, Link: l.Link, State: wire.LinkReady, Scan: m.Last}

	if m.Problem != "" {
		status.State, status.Reason = wire.LinkUnavailable, m.Problem
	} else if m.IsScanning || (!l.isScanned(m) && !m.IsOnDemand) {
		status.State = wire.LinkScanning
	}
	return status
}

// Statuses returns the links of a bucket as their scanners have last seen them.
//
// Errors: those of bodies.Catalogs.
func (s *Service) Statuses(ctx context.Context, bucket wire.FrameDBID, prefix string) (statuses []wire.LinkStatus, err error) {
	all := s.linksOf(bucket, prefix)
	if len(all) == 0 {
		return nil, nil
	}

	err = s.withTables(ctx, bucket, func(tables bodies.LinkTables) error {
		states, err := tables.States(ctx)
		if err != nil {
			return err
		}

		for _, l := range all {
			statuses = append(statuses, l.status(l.memoryIn(states)))
		}
		return nil
	})
	return statuses, err
}
