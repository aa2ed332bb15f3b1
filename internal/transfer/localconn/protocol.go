// Package localconn is the local connection: an upgraded HTTP connection on the agent's unix socket, for the calls on
// single objects of one instance. It passes files as descriptors. DESIGN.md has the protocol, which Python's
// _storage/connection.py speaks too.
package localconn

import (
	"encoding/binary"
	"errors"
	"io"
	"os"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// Protocol is the value of the header Upgrade.
const Protocol = "framedb-objects/1"

// Kind says what a message is.
type Kind byte

// The kinds of request.
const (
	Get     Kind = 1
	GetMany Kind = 2 // Extra has the keys; see AppendKeys. Each key gets a reply
	Put     Kind = 3 // Extra has the header lines of a PUT request, and the object follows
	Stat    Kind = 9
	Delete  Kind = 10 // Extra has the header lines of a DELETE request
)

// The kinds of reply.
const (
	Bytes   Kind = 4 // the object follows
	File    Kind = 5 // the object's descriptor comes with the head
	Stored  Kind = 6 // answers Put and Stat; Extra is the objects.Info in JSON
	Failed  Kind = 7 // Extra is the wire.Error in JSON
	UseHTTP Kind = 8 // nothing was changed or counted
	Deleted Kind = 11
)

// Flags are the options of a get.
type Flags byte

const (
	// WithInfo asks for the objects.Info in JSON, as the Extra of Bytes and File.
	WithInfo Flags = 1 << iota
	// Unverified says that the client verifies a File. The reply to a Get is then followed by SumsLength bytes.
	// Without it, as for Python, the agent verifies the file first, and damage before the client's read goes unnoticed.
	Unverified
)

// Limits. Sizes are in bytes.
const (
	// MaxExtra has room for an object's metadata in which all is escaped.
	MaxExtra = 64 << 10
	// MaxKeys bounds the keys of GetMany, and so the descriptors on their way to one client.
	MaxKeys = 64
	// MaxPut is the largest object of a put. A larger one would gain nothing.
	MaxPut = 64 << 20
	// MaxWhole is the largest file that a client reads whole and verifies by the object's checksum. That saves
	// the agent the statement that reads the checksums of the blocks.
	MaxWhole = 1 << 20
)

const headSize = 16

// ErrMalformed is returned for bytes that are not of this protocol. The connection is unusable afterwards.
var ErrMalformed = errors.New("malformed message on the local connection")

// Message is a request or a reply, without the bytes that follow it.
type Message struct {
	Kind  Kind
	Flags Flags
	Key   objects.Key
	Extra []byte
	// Size is the object's.
	Size int64
	// File is set for the kind File. The receiver closes it.
	File *os.File
}

// SumsLength returns how many bytes of block checksums follow an unverified File of this size.
func SumsLength(size int64) int64 {
	if size <= MaxWhole {
		return 0
	}
	return (size + bodies.BlockSize - 1) / bodies.BlockSize * bodies.SumSize
}

func (m *Message) appendTo(b []byte) []byte {
	b = append(b, byte(m.Kind), byte(m.Flags))
	b = binary.LittleEndian.AppendUint16(b, uint16(len(m.Key)))
	b = binary.LittleEndian.AppendUint32(b, uint32(len(m.Extra)))
	b = binary.LittleEndian.AppendUint64(b, uint64(m.Size))

	b = append(b, m.Key...)
	return append(b, m.Extra...)
}

// readMessage is the inverse of appendTo.
func readMessage(r io.Reader) (Message, error) {
	var head [headSize]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return Message{}, err
	}

	keyLength := uint32(binary.LittleEndian.Uint16(head[2:]))
	extraLength := binary.LittleEndian.Uint32(head[4:])
	size := binary.LittleEndian.Uint64(head[8:])
	if keyLength > objects.MaxKey || extraLength > MaxExtra || size > objects.MaxBucketSize {
		return Message{}, ErrMalformed
	}

	rest := make([]byte, keyLength+extraLength)
	if _, err := io.ReadFull(r, rest); err != nil {
		return Message{}, err
	}
	return Message{Kind: Kind(head[0]), Flags: Flags(head[1]), Key: objects.Key(rest[:keyLength]), Extra: rest[keyLength:], Size: int64(size)}, nil
}

// AppendKeys appends the Extra of GetMany: each key after one byte with its length.
func AppendKeys(b []byte, keys []objects.Key) []byte {
	for _, key := range keys {
		b = append(b, byte(len(key)))
		b = append(b, key...)
	}
	return b
}

// ParseKeys is the inverse of AppendKeys. It does not validate the keys.
//
// Errors: ErrMalformed.
func ParseKeys(b []byte) ([]objects.Key, error) {
	var keys []objects.Key
	for len(b) > 0 {
		end := 1 + int(b[0])
		if end > len(b) || len(keys) == MaxKeys {
			return nil, ErrMalformed
		}

		keys = append(keys, objects.Key(b[1:end]))
		b = b[end:]
	}
	return keys, nil
}
