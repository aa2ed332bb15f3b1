package wire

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
}

// LeftOutFile is a file of which a rebuild has made no object.
type LeftOutFile struct {
	Path string `json:"path"`
	// Key is empty if it is unknown.
	Key string `json:"key,omitempty"`
	Why string `json:"why"`
}
