package wire

import (
	"regexp"
	"time"
)

// BackupName names one backup of an instance: 1 to 100 lower-case letters, digits, '-',
// '_' and '.', starting and ending with a letter or digit.
type BackupName string

var backupName = regexp.MustCompile(`^[a-z0-9]([-a-z0-9_.]{0,98}[a-z0-9])?$`)

// Validate returns an ErrInvalidArgument with Field "name" if the name is invalid.
func (n BackupName) Validate() error {
	if !backupName.MatchString(string(n)) {
		return InField("name", Errorf(CodeInvalidArgument, "%.200q is not 1 to 100 lower-case letters, digits, '-', '_' and '.', starting and ending with a letter or digit", string(n)))
	}
	return nil
}

// ManualBackup returns the default name of a backup requested at the given time.
func ManualBackup(at time.Time) BackupName {
	return BackupName("manual." + at.UTC().Format("20060102t150405.000") + "z")
}

// BackupTargetName names a backup destination in the agents' configuration: 1 to 63
// lower-case letters, digits and '-'. A personal agent takes the absolute path of a directory instead.
type BackupTargetName string

// BackupTarget describes a configured backup destination. It contains neither secrets nor
// their locations.
type BackupTarget struct {
	Name     BackupTargetName `json:"name"`
	Endpoint string           `json:"endpoint"` // host or host:port
	Bucket   string           `json:"bucket"`
	Prefix   string           `json:"prefix,omitempty"`
	Region   string           `json:"region,omitempty"`
	Insecure bool             `json:"insecure,omitempty"` // plain HTTP
	// Directory is set for a target on the agent's own machine. Endpoint and Bucket are then empty.
	Directory string `json:"directory,omitempty"`
}

// CreateBackup is the body of POST /v1/framedbs/{framedb_id}/backups.
type CreateBackup struct {
	Target BackupTargetName `json:"target"`
	// Name defaults to ManualBackup(time.Now()). An interrupted backup resumes regardless of
	// its name.
	Name BackupName `json:"name,omitempty"`
	// Prefixes and Keys select the objects. If both are empty, all objects are selected. Every
	// key in Keys must exist, and every prefix must match an object.
	Prefixes []string `json:"prefixes,omitempty"`
	Keys     []string `json:"keys,omitempty"`
	// SkipDamaged skips corrupt objects. By default they fail the backup.
	SkipDamaged bool `json:"skip_damaged,omitempty"`
}

// RestoreBackup is the body of POST …/backups/{backup}/restore.
type RestoreBackup struct {
	Target BackupTargetName `json:"target"`
	// To is the instance to restore to. It defaults to the one that was backed up.
	To FrameDBID `json:"to,omitempty"`
	// Prefixes and Keys select the objects. If both are empty, all objects are selected. Every
	// key in Keys must be in the backup, and every prefix must match an object there.
	Prefixes []string `json:"prefixes,omitempty"`
	Keys     []string `json:"keys,omitempty"`
	// Overwrite replaces existing objects that differ from the backup. By default they are
	// kept.
	Overwrite bool `json:"overwrite,omitempty"`
	// IgnoreExpiry also restores expired objects, and restores all objects without an expiry
	// time.
	IgnoreExpiry bool `json:"ignore_expiry,omitempty"`
}

// VerifyBackup is the body of POST …/backups/{backup}/verify.
type VerifyBackup struct {
	Target BackupTargetName `json:"target"`
}

// Backup describes one backup of an instance.
type Backup struct {
	Name    BackupName `json:"name"`
	FrameDB FrameDBID  `json:"framedb_id"`
	// Identity is that of the bucket, if the backup records one. See Bodies.
	Identity string `json:"identity,omitempty"`
	// Foreign is set in a list if the present bucket of this name has another identity. Its schedule
	// never deletes such a backup.
	Foreign bool `json:"foreign,omitempty"`
	// Node is set in a list of all nodes if the answering agent lacks the backup. That node has it.
	Node NodeName `json:"node,omitempty"`
	// Instant is the scheduled time of the backup. It is zero for a manual backup.
	Instant time.Time `json:"instant,omitzero"`
	// Prefixes and Keys are the requested selection. Both are empty for a full backup.
	Prefixes []string `json:"prefixes,omitempty"`
	Keys     []string `json:"keys,omitempty"`
	// Created and Finished are the start and end times. Each object was captured at some
	// moment between them.
	Created  time.Time `json:"created,omitzero"`
	Finished time.Time `json:"finished,omitzero"`
	// Objects and Bytes are the number and total size of the objects.
	Objects int64 `json:"objects"`
	Bytes   int64 `json:"bytes"`
	// Skipped counts the objects that could not be read. FirstSkipped lists the first few.
	Skipped      int64           `json:"skipped,omitempty"`
	FirstSkipped []SkippedObject `json:"first_skipped,omitempty"`
	// Damaged says why the backup cannot be read. If it is set, only Name and FrameDB are
	// valid.
	Damaged string `json:"damaged,omitempty"`
}

// SkippedObject names a skipped object and the reason.
type SkippedObject struct {
	Key string `json:"key"`
	Why string `json:"why"`
}

// BackupProgress reports the progress of a backup, restore or verification.
type BackupProgress struct {
	// Name is the name of the backup.
	Name BackupName `json:"name"`
	// Objects and Bytes count the completed work. The totals are estimates if objects are
	// being added or deleted.
	Objects      int64 `json:"objects"`
	Bytes        int64 `json:"bytes"`
	TotalObjects int64 `json:"total_objects"`
	TotalBytes   int64 `json:"total_bytes"`
	// Moved counts the object bytes transferred to or from S3.
	Moved int64 `json:"moved"`
}

// BackupReport is the result of a backup.
type BackupReport struct {
	Backup
	// Sent counts the object bytes uploaded to S3. The rest was already there.
	Sent int64 `json:"sent"`
	// Gone counts the objects that were deleted between listing and reading.
	Gone int64 `json:"gone,omitempty"`
	// Links counts the links whose files were left out.
	Links int `json:"links,omitempty"`
}

// RestoreReport is the result of a restore.
type RestoreReport struct {
	// Objects and Bytes count the restored objects.
	Objects int64 `json:"objects"`
	Bytes   int64 `json:"bytes"`
	// Same counts existing objects that already matched the backup.
	Same int64 `json:"same"`
	// Kept counts existing objects that differ and were not overwritten. FirstKept lists the
	// first few.
	Kept      int64    `json:"kept"`
	FirstKept []string `json:"first_kept,omitempty"`
	// Expired counts the objects that were skipped because they have expired.
	Expired int64 `json:"expired"`
	// Lost counts the objects that are damaged in the backup, or that the instance has refused.
	// FirstLost lists the first few.
	Lost      int64           `json:"lost,omitempty"`
	FirstLost []SkippedObject `json:"first_lost,omitempty"`
}

// VerifyReport is the result of a verification.
type VerifyReport struct {
	// Objects and Bytes count the intact objects.
	Objects int64 `json:"objects"`
	Bytes   int64 `json:"bytes"`
	// Damaged counts the objects that cannot be restored. FirstDamaged lists the first few.
	Damaged      int64           `json:"damaged"`
	FirstDamaged []SkippedObject `json:"first_damaged,omitempty"`
}

// BackupLine is one line of the streamed response ([MediaLines]) to a backup, restore or
// verification. Every line but the last has Progress. The last line has Result, Failure,
// or both after a partial success. A response without such a line was truncated; retry the
// request.
type BackupLine[Report any] struct {
	Progress *BackupProgress `json:"progress,omitempty"`
	Result   *Report         `json:"result,omitempty"`
	Failure  *Failure        `json:"failure,omitempty"`
}

// MediaLines is the media type of newline-delimited JSON.
const MediaLines = "application/x-ndjson"
