package bodies

import "context"

// MaxRecord bounds the bytes of a record. That of an object of objects.MaxBucketSize has 8 MiB of checksums.
const MaxRecord = 9 << 20

// Recorder keeps a record for each body, from which a lost database can be rebuilt. sqlstore/record.go
// has the format. A Store with a Recorder removes a record together with its body.
type Recorder interface {
	// WriteRecord returns nil if the record is written, or if its body is gone. The record is synced within
	// 5 s, and before the Store removes an earlier version of its key. All records of one body are equal,
	// so it may be repeated, also concurrently. If the agent is killed before that sync, a power cut
	// can take the record until the kernel has written it.
	WriteRecord(ctx context.Context, name Name, record []byte) error
}
