package s3store

import (
	"context"
	"fmt"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
)

// WatchVersions renews what VersionFindings knows about the stores, if that is due.
func (s *Service) WatchVersions(ctx context.Context) {
	for _, client := range s.clients.all() {
		client.WatchVersions(ctx)
	}
}

// VersionFindings names the buckets whose store keeps what they delete. It does no I/O.
func (s *Service) VersionFindings() (list []wire.Finding) {
	for _, p := range s.view().PersistentInstances() {
		if p.Bodies == nil {
			continue
		}

		client, found := s.clients.all()[p.Bodies.Store]
		if !found {
			continue
		}
		if remedy := client.VersionsRemedy(); remedy != "" {
			list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.Stores, Notice: true, Storage: p.ID, Remedy: remedy,
				What: fmt.Sprintf("store %s keeps deleted objects as versions, so bucket %s never frees space there", p.Bodies.Store, p.ID)})
		}
	}
	return list
}
