package bodies

import (
	"crypto/sha256"
	"fmt"

	"github.com/framedb/framedb/client/objects"
)

// Pages remembers that the database of a bucket has a damaged page. Its methods must not block.
type Pages interface {
	NoteDamage()
	HasDamage() bool
}

// Standbys describes the other databases of a bucket, which may get three copies at any time. Its methods must not block.
type Standbys interface {
	HasStandbys() bool
	// AwaitsStandby reports whether one of them is expected to replace a database with a damaged page.
	AwaitsStandby() bool
}

// BareEntry is the name of the only user entry of an object whose metadata a rebuild could not read.
const BareEntry = "framedb-metadata-lost"

// IsBare reports whether a rebuild has saved only the bytes of an object.
func IsBare(info objects.Info) bool { return info.User[BareEntry] != "" }

// Digest returns a hash of all that a backup keeps of an object. The reports of rebuilds store it.
func Digest(info objects.Info) string {
	text := fmt.Appendf(nil, "%s %q %q %d", info.Sum, info.ContentType, info.User, info.Expires.UnixMilli())
	return fmt.Sprintf("%x", sha256.Sum256(text))
}
