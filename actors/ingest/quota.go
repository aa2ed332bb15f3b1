package ingest

import "github.com/framedb/framedb/actors/ingest/spool"

// Quota returns the limit of all spools together, which waiting recordings share.
func (s *Service) Quota() *spool.Quota { return s.quota }
