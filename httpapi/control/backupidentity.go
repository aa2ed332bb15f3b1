package control

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// BackupIdentity tells the backups of a persistent instance from those of an earlier one of its name, also in
// another deployment. A bucket has an identity of its own, which survives an adoption. A cluster has none.
func BackupIdentity(v *state.View, deployment string, id wire.FrameDBID) string {
	p, found := v.Persistent(id)
	if !found || p.Layout().IsBucket() {
		return v.BucketIdentity(id)
	}

	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%d", deployment, p.CreateIndex))
	return hex.EncodeToString(sum[:8])
}

// BackupIdentity is the function of that name for this agent's deployment.
func (s *Service) BackupIdentity(id wire.FrameDBID) string {
	return BackupIdentity(s.cfg.Store.View(), s.cfg.Store.Deployment(), id)
}
