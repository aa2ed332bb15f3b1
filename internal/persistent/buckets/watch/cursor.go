package watch

import (
	"encoding/base64"
	"encoding/binary"

	"github.com/zeebo/xxh3"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// cursor is where a watch goes on. Programs store its text, so the format must stay readable: a cursorHead
// in big endian and the position's key, in base64 for URLs.
type cursor struct {
	prefix   string
	position bodies.WatchPosition
	// hasRestarted is true until an entry has reported that the watch began again.
	hasRestarted bool
}

type cursorHead struct {
	Format             uint8
	HasRestarted       bool
	Epoch, Tick, Batch int64
	// Sum covers the prefix and the other fields. A cursor that is cut off, or is of another folder, would skip objects.
	Sum uint32
}

// cursorFormat also keeps the text from beginning with a dash.
const cursorFormat = 1

func (c cursor) String() string {
	p := c.position
	head := cursorHead{Format: cursorFormat, HasRestarted: c.hasRestarted, Epoch: p.Epoch, Tick: p.Tick, Batch: p.Batch}
	encode := func() []byte {
		encoded, _ := binary.Append(nil, binary.BigEndian, head) // its size is fixed
		return append(encoded, p.After...)
	}

	head.Sum = uint32(xxh3.HashSeed(encode(), xxh3.HashString(c.prefix)))
	return base64.RawURLEncoding.EncodeToString(encode())
}

func parseCursor(prefix, text string) (cursor, error) {
	// Whatever is wrong with the text, the cursor that it gives has another text.
	var head cursorHead
	encoded, _ := base64.RawURLEncoding.DecodeString(text)
	n, _ := binary.Decode(encoded, binary.BigEndian, &head)

	position := bodies.WatchPosition{Epoch: head.Epoch, Tick: head.Tick, Batch: head.Batch, After: objects.Key(encoded[n:])}
	c := cursor{prefix: prefix, position: position, hasRestarted: head.HasRestarted}
	if c.String() != text {
		return cursor{}, wire.InField("after", wire.Errorf(wire.CodeInvalidArgument,
			"%.60q is not a cursor of the prefix %q: give one from a watch of that prefix, or none", text, prefix))
	}
	return c, nil
}
