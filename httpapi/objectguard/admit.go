package objectguard

import (
	"context"
	"io"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// Source says where the bytes of a write come from, and so how much memory Admit reserves.
type Source int

const (
	// FromBody is the body of a request.
	FromBody Source = iota
	// FromObject is an object that has yet to be opened.
	FromObject
	// FromReserved is a source for which the caller has reserved the memory.
	FromReserved
)

// Write describes a put, a copy, or a group of small ones.
type Write struct {
	Scope *web.Scope
	Into  wire.FrameDBID
	// Size is negative if it is unknown.
	Size int64
	From Source
}

// Admission holds the memory and the room of one write. It is not safe for concurrent use.
type Admission struct {
	memory interface{ Release() } // nil for FromReserved
	room   *room
}

// Admit checks the size of a write, waits for its memory, and reserves its room. The caller has given
// each key to CheckChange, before it read anything about that key. It passes the bytes through
// [Admission.Reader] unless it has admitted their exact size, and releases the admission after the write.
//
// Errors: ErrTooLarge, ErrOverloaded, ErrDiskFull, and those of measuring the instance.
func (g *Guard) Admit(ctx context.Context, w Write) (Admission, error) {
	if err := g.CheckSize(w.Into, w.Size); err != nil {
		return Admission{}, err
	}

	var a Admission
	var err error
	if w.From != FromReserved {
		if a.memory, err = g.cfg.Transfers.Wait(ctx, g.memoryOf(w)); err != nil {
			return Admission{}, err
		}
	}

	if a.room, err = g.reserve(ctx, w.Scope, w.Into, w.Size); err != nil {
		a.Release()
		return Admission{}, err
	}
	return a, nil
}

func (g *Guard) memoryOf(w Write) int64 {
	if w.From == FromObject { // it may be replaced by a larger one before it is opened
		return web.UploadMemory(g.cfg.View(), w.Into, -1) + web.DownloadMemory
	}
	return web.UploadMemory(g.cfg.View(), w.Into, w.Size)
}

// Grow makes room for size bytes in all. A copy calls it with the size of the version that it has opened.
//
// Errors: ErrDiskFull.
func (a Admission) Grow(size int64) error {
	if a.room == nil {
		return nil
	}
	return a.room.grow(size)
}

// Reader returns a reader of body that fails with ErrDiskFull when the room is used up.
func (a Admission) Reader(body io.Reader) io.Reader {
	if a.room == nil {
		return body
	}
	return &limited{room: a.room, body: body}
}

// Release ends the write.
func (a Admission) Release() {
	if a.room != nil {
		a.room.release()
	}
	if a.memory != nil {
		a.memory.Release()
	}
}
