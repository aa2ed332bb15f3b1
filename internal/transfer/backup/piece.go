package backup

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// PieceSize is the maximum size of a piece of an object. Larger objects are uploaded,
// verified and resumed piece by piece. A backend buffers up to 24 MiB, so a transfer uses
// at most 32 MiB.
const PieceSize = 8 << 20

// maxPiece is the size limit for reading a piece. Pieces of manifests may exceed
// PieceSize.
const maxPiece = 64 << 20

// content identifies bytes by checksum and size. Equal contents are stored once. The
// checksum detects damage, not forgery.
type content struct {
	Sum  objects.Sum `json:"sum"`
	Size int64       `json:"size"`
}

func contentOf(data []byte) content {
	return content{Sum: objects.SumOf(data), Size: int64(len(data))}
}

// piece is an S3 object that holds part of an object or of a manifest. It is identified by
// its content and by the run that uploaded it.
type piece struct {
	content
	Run  runID     `json:"run"`
	ETag entityTag `json:"etag,omitzero"`
}

// key is the name of the piece below data/.
func (p piece) key() string { return p.content.keyPrefix() + p.Run.String() }

// keyPrefix begins the keys of all pieces with this content.
func (c content) keyPrefix() string {
	sum := c.Sum.String()
	return fmt.Sprintf("%s/%s-%d-", sum[:2], sum[2:], c.Size)
}

// id returns the piece without its ETag, for use as a map key.
func (p piece) id() piece {
	p.ETag = entityTag{}
	return p
}

// parsePiece is the inverse of key. ok is false for any other string.
func parsePiece(key string) (p piece, ok bool) {
	parts := strings.Split(strings.Replace(key, "/", "", 1), "-")
	if len(parts) != 3 {
		return piece{}, false
	}
	var err error
	if p.Sum, err = objects.ParseSum(parts[0]); err != nil {
		return piece{}, false
	}
	if p.Size, err = strconv.ParseInt(parts[1], 10, 64); err != nil || p.Size <= 0 {
		return piece{}, false
	}
	if p.Run.UnmarshalText([]byte(parts[2])) != nil {
		return piece{}, false
	}
	return p, p.key() == key
}

// data is the prefix of all pieces.
func (l location) data() string { return l.dir + "data/" }

// putPiece stores data as a piece of the run.
func (l location) putPiece(ctx context.Context, run runID, c content, data []byte) (piece, error) {
	p := piece{content: c, Run: run}
	var err error
	p.ETag, err = l.medium.put(ctx, l.data()+p.key(), data, false)
	return p, err
}

// getPiece reads a piece into buf and verifies it. It retries a mismatch once, in case the
// damage happened in transit. It notes a damaged piece for markRotten.
//
// Errors: ErrCorrupt if the piece is missing or damaged.
func (l location) getPiece(ctx context.Context, p piece, buf []byte) ([]byte, error) {
	data, err := l.readVerified(ctx, p, buf)
	if wire.CodeOf(err) == wire.CodeCorrupt {
		l.rot.add(p, err)
	}
	return data, err
}

func (l location) readVerified(ctx context.Context, p piece, buf []byte) ([]byte, error) {
	for range 2 {
		data, err := l.read(ctx, l.data()+p.key(), buf, maxPiece)
		switch {
		case wire.CodeOf(err) == wire.CodeNotFound && wire.AsError(err).Field == "":
			return nil, wire.Errorf(wire.CodeCorrupt, "a piece of the backup is missing in the target: %s", l.data()+p.key())
		case err != nil:
			return nil, err
		case contentOf(data) == p.content:
			return data, nil
		}
	}
	return nil, wire.Errorf(wire.CodeCorrupt, "a piece of the backup is damaged in the target: %s", l.data()+p.key())
}
