package backup

import (
	"crypto/rand"
	"encoding/hex"
	"regexp"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Name identifies a backup of an instance.
type Name = wire.BackupName

// JobName names a schedule of backups. It must be a lower-case DNS label.
type JobName string

var jobName = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)

// Validate returns ErrInvalidArgument with Field "job" if n is not a valid name.
func (n JobName) Validate() error {
	if !jobName.MatchString(string(n)) {
		return invalid("job", "%.200q is not 1 to 63 lower-case letters, digits and '-', starting and ending with a letter or digit", string(n))
	}
	return nil
}

// At returns the name of the job's backup for an instant. It uses UTC, so every agent and
// every retry gets the same name.
func (n JobName) At(instant time.Time) Name {
	return Name(string(n) + "." + instant.UTC().Format("20060102t150405z"))
}

// runID identifies one attempt at a backup. It is part of the key of every piece that the
// attempt uploads, so no other attempt can overwrite them.
type runID [8]byte

func newRun() (r runID) {
	rand.Read(r[:]) // never fails
	return r
}

func (r runID) String() string { return hex.EncodeToString(r[:]) }

func (r runID) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

func (r *runID) UnmarshalText(text []byte) error { return unhex(r[:], text) }

// entityTag is an S3 ETag, on most servers the MD5 of the object. It is zero if the ETag
// is not 32 hexadecimal digits.
type entityTag [16]byte

func (t entityTag) IsZero() bool { return t == entityTag{} }

func (t entityTag) MarshalText() ([]byte, error) { return []byte(hex.EncodeToString(t[:])), nil }

func (t *entityTag) UnmarshalText(text []byte) error { return unhex(t[:], text) }

func unhex(dst, text []byte) error {
	if len(text) != 2*len(dst) {
		return wire.Errorf(wire.CodeCorrupt, "%.40q is not %d hexadecimal digits", text, 2*len(dst))
	}
	if _, err := hex.Decode(dst, text); err != nil {
		return wire.Errorf(wire.CodeCorrupt, "%.40q is not hexadecimal", text)
	}
	return nil
}
