package backup

import "context"

// WatchVersions renews what VersionsRemedy knows, if that is due.
func (r *Repository) WatchVersions(ctx context.Context) {
	if s3, isS3 := r.medium.(*bucket); isS3 {
		s3.WatchVersions(ctx)
	}
}

// VersionsRemedy names the lifecycle rule without which sweeps free no space, or returns "". It does no I/O.
func (r *Repository) VersionsRemedy() string {
	if s3, isS3 := r.medium.(*bucket); isS3 {
		return s3.VersionsRemedy()
	}
	return ""
}
