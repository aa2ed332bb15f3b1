// Package objectstream has the format in which many small objects travel in one request or answer.
//
// A stream is a series of entries. Each is a line of JSON with at least the fields "key" and "size",
// and then that many bytes:
//
//	{"key":"a.txt","size":5}
//	hello{"key":"b.txt","size":0}
//
// Nothing separates the entries or ends the stream. Python's _storage/get_many.py reads the same format.
package objectstream

import (
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// ContentType is the media type of a stream.
const ContentType = "application/vnd.framedb.objects"

// Limits of one request. Sizes are in bytes.
const (
	// MaxObjects bounds the entries of a put, and the keys of a get, a delete or a move.
	MaxObjects = 1000
	// MaxPutObject is the largest object of a put, and MaxPutStream the longest stream.
	MaxPutObject = 128 << 10
	MaxPutStream = 128 << 20
	// MaxGetObject is the largest object in the answer to a get.
	MaxGetObject = 4 << 20
	// MaxLine includes the line break. It has room for an object's metadata in which all is escaped.
	MaxLine = 64 << 10
)

// Upload is the line of an object that is to be stored.
type Upload struct {
	Key  objects.Key `json:"key"`
	Size int64       `json:"size"`
	// Sum is nil if the sender has not computed it.
	Sum         *objects.Sum `json:"checksum,omitempty"`
	ContentType string       `json:"content_type,omitempty"`
}

// Receipt is the answer to a stream of uploads. Of its first Received entries, those that are not
// among Failed are stored and synced. No later one is stored.
type Receipt struct {
	Received int       `json:"received"`
	Failed   []Refusal `json:"failed"`
	// Error says why the agent has not read the stream to its end.
	Error *wire.Error `json:"error,omitempty"`
}

// Refusal says why an entry has failed. Index counts from 0.
type Refusal struct {
	Index int         `json:"index"`
	Key   objects.Key `json:"key"`
	Error *wire.Error `json:"error"`
}

// Keys is the request of a get or a delete.
type Keys struct {
	Keys []objects.Key `json:"keys"`
}

// Download is the line of an object in the answer to a get. With an Error, only Key is set.
type Download struct {
	objects.Info
	Error *wire.Error `json:"error,omitempty"`
}

// IsAboutOneObject reports whether the calls for other keys may succeed after this error.
func IsAboutOneObject(err error) bool {
	e := wire.AsError(err)

	switch e.Code {
	case wire.CodeNotFound, wire.CodeInvalidArgument, wire.CodeForbidden, wire.CodeConflict:
		return e.Field != "framedb_id"
	case wire.CodeCorrupt, wire.CodeTooLarge, wire.CodePrecondition, wire.CodeChecksum, wire.CodeDiskFull:
		return true
	}
	return false
}
