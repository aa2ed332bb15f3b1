package wire

import "time"

// BucketRebuild reports what a rebuild has found in the records of a bucket's files. Objects up to
// 128 KiB have no file, and are not among them.
type BucketRebuild struct {
	// Objects and Bytes count the objects that the new database has.
	Objects int64 `json:"objects"`
	Bytes   int64 `json:"bytes"`
	// LeftOut counts the files that are missing or have the wrong size, or that have no usable record.
	LeftOut      int64         `json:"left_out"`
	FirstLeftOut []LeftOutFile `json:"first_left_out,omitempty"`
	// Strays and StrayBytes count the files that belong to no object, because they were left out or
	// a newer file has their key. They are kept.
	Strays     int64 `json:"strays"`
	StrayBytes int64 `json:"stray_bytes"`
	// FormerDatabase is the folder in which the damaged database is kept. It is empty if there was none.
	FormerDatabase string `json:"former_database,omitempty"`
	// Salvage says what was read from the former database. It is nil for a rebuild that was
	// recorded before data format 8.
	Salvage *BucketSalvage `json:"salvage,omitempty"`
}

// BucketSalvage is the part of a rebuild that concerns the objects up to 128 KiB, which exist only in
// the database.
type BucketSalvage struct {
	// Finished is when the rebuild ended. Later backups lack what it has lost.
	Finished time.Time `json:"finished"`
	// Objects counts those that were copied from the former database.
	Objects int64 `json:"objects"`
	// Lost counts those whose bytes cannot be read. FirstLost has up to 1,000 of their keys.
	Lost      int64    `json:"lost"`
	FirstLost []string `json:"first_lost,omitempty"`
	// LostDigests has, by key, a hash of the checksum and the metadata of those in FirstLost whose metadata
	// could be read. It tells whether a backup has brought back the same version.
	LostDigests map[string]string `json:"lost_digests,omitempty"`
	// Bare counts those of Objects that have lost their content type, user metadata and expiry.
	// FirstBare has up to 1,000 of their keys.
	Bare      int64    `json:"bare"`
	FirstBare []string `json:"first_bare,omitempty"`
	// Incomplete says why further objects may be lost, whose keys are unknown.
	Incomplete string `json:"incomplete,omitempty"`
}

// LeftOutFile is a file of which a rebuild has made no object.
type LeftOutFile struct {
	Path string `json:"path"`
	// Key is empty if it is unknown.
	Key string `json:"key,omitempty"`
	Why string `json:"why"`
}
