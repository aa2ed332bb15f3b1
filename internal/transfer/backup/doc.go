// Package backup copies the objects of any instance to S3-compatible storage or a directory, and restores
// them into any instance.
//
//	repo, err := backup.New(target, backup.Config{})
//	defer repo.Close()
//	report, err := repo.Backup(ctx, "tidb-1", store, backup.Options{Name: "before-upgrade"})
//	found, err := repo.List(ctx, "tidb-1")
//	restored, err := repo.Restore(ctx, "tidb-1", "before-upgrade", other, backup.RestoreOptions{})
//
// A backup is either complete or absent. Repeating an interrupted backup or restore
// transfers only what is missing. Backups of one instance share common data, but deleting
// one never affects another. DESIGN.md explains how, and describes the stored format.
package backup
