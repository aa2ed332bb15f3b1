package s3store

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/persistent/s3client"
)

// probeFile is written to a store that has refused a body, and deleted at once.
const probeFile = "probe"

// probeTimeout limits the write of probeFile.
const probeTimeout = 5 * time.Second

// probeWrite stores and deletes a small object. It returns nil if the store has no marker, which has a
// finding of its own.
func (f *Folder) probeWrite(ctx context.Context) error {
	if f.Probe(ctx) != nil {
		return nil
	}

	key := f.prefix + probeFile
	if err := f.client.Upload(ctx, s3client.Upload{Key: key, Source: strings.NewReader(f.marker), Size: int64(len(f.marker))}); err != nil {
		return f.explain(err)
	}

	_ = f.client.Delete(ctx, key) // a refusal does not hinder puts
	return nil
}

// FindRefusals returns a finding for each store that has refused a body of this agent, and refuses a probe too.
func (s *Service) FindRefusals(ctx context.Context) (list []wire.Finding) {
	for key := range s.refused.Range {
		id := key.(wire.FrameDBID)
		if err := s.probeWrite(ctx, id); err == nil {
			s.refused.Delete(id)
		} else {
			list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.FrameDBs, Node: s.node, Storage: id,
				What:   fmt.Sprintf("bucket %s refuses large objects on node %s: %s", id, s.node, wire.AsError(err).Message),
				Remedy: "Check the store's free space, and that the agent's key may write."})
		}
	}
	return list
}

func (s *Service) probeWrite(ctx context.Context, id wire.FrameDBID) error {
	p, found := s.view().Persistent(id)
	if !found || p.Layout().Kind != wire.FilesInStore || p.Status.Phase == wire.PhaseRemoving {
		return nil
	}

	folder, err := s.FolderOf(p)
	if err != nil {
		return nil // a store that the agent does not know has a finding of its own
	}

	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	return folder.probeWrite(ctx)
}
