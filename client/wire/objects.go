package wire

// Headers of /v1/framedbs/{framedb_id}/objects, in Go's canonical spelling.
const (
	// HeaderChecksum is the checksum of an object's data: xxh3-128 (seed 0) as 32 hexadecimal
	// digits, most significant first. An upload may send it as a header or a trailer. The ETag
	// is the same value in quotes.
	HeaderChecksum = "X-Framedb-Checksum"
	// HeaderTTL is the lifetime of an uploaded object: a duration such as 90s or 24h, or a
	// number of seconds.
	HeaderTTL = "X-Framedb-Ttl"
	// HeaderSize is the length of an upload that has no Content-Length, because its checksum follows in a
	// trailer. It is optional.
	HeaderSize = "X-Framedb-Size"
	// HeaderMetaPrefix is the prefix of headers with user metadata. The rest of the header
	// name is stored in lower case.
	HeaderMetaPrefix = "X-Framedb-Meta-"
	// HeaderCopySource turns a PUT without a body into a copy. Its value names the source as
	// <framedb_id>/<key>, with the key percent-encoded as in a path.
	HeaderCopySource = "X-Framedb-Copy-Source"
	// HeaderCreated, HeaderModified and HeaderExpires are times of an object, in
	// RFC 3339 with milliseconds.
	HeaderCreated  = "X-Framedb-Created"
	HeaderModified = "X-Framedb-Modified"
	HeaderExpires  = "X-Framedb-Expires"
	// HeaderForeign is "true" on an object that another program wrote with the
	// database's own commands.
	HeaderForeign = "X-Framedb-Foreign"
	// HeaderLinked is "true" on a linked file, whose HeaderChecksum is a stamp and not a hash of its
	// bytes.
	HeaderLinked = "X-Framedb-Linked"
)

// MetaContentEncoding is the user metadata key that records an upload's Content-Encoding,
// such as gzip. Agents and clients of all versions preserve user metadata.
const MetaContentEncoding = "framedb-content-encoding"

// TimeFormat is the layout of object times in headers.
const TimeFormat = "2006-01-02T15:04:05.000Z07:00"
