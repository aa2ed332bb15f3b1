package storage

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/transfer/objectstream"
)

const (
	// shortestStream is the number of small files from which they are worth a stream.
	shortestStream = 8
	// streamBytes bounds the files of a stream. It is built in memory, so that a slow disk does not hold up the agent.
	streamBytes = 4 << 20
)

// streamUpload stores the small files of a folder in streams.
type streamUpload struct {
	id       wire.FrameDBID
	flags    objectPut
	stored   map[objects.Key]objects.Info
	transfer *transfer
	send     func(ctx context.Context, stream []byte) (objectstream.Receipt, error)

	buffers sync.Pool // of *bytes.Buffer
	// isRefused is set once the agent has refused a whole stream.
	isRefused atomic.Bool

	mu     sync.Mutex
	others []source // guarded by mu
}

// streamedFile is a file in a stream.
type streamedFile struct {
	source
	sum objects.Sum
}

// putSmallFiles stores what it can in streams, and returns the other files. Whatever a stream neither
// stores nor refuses is among them, and their own requests name the cause.
func putSmallFiles(ctx context.Context, s *command.Session, id wire.FrameDBID, sources []source, o objectPut,
	stored map[objects.Key]objects.Info, t *transfer) []source {
	small := slices.DeleteFunc(slices.Clone(sources), func(src source) bool { return !src.fitsStream() })
	if len(small) < shortestStream || hasUpperCaseName(o.meta) {
		return sources
	}

	u := &streamUpload{id: id, flags: o, stored: stored, transfer: t}
	u.buffers.New = func() any { return new(bytes.Buffer) }
	u.send = func(ctx context.Context, stream []byte) (objectstream.Receipt, error) {
		return objectstream.Send(ctx, s.TransferClient(), command.AnyAgent, id, stream, o.options(source{}))
	}

	each(ctx, o.parallel, streamsOf(small), u.putStream)
	return append(u.others, slices.DeleteFunc(sources, source.fitsStream)...)
}

// hasUpperCaseName finds metadata that a put must refuse, and that a header would turn into another name.
func hasUpperCaseName(meta map[string]string) bool {
	for name := range meta {
		if name != strings.ToLower(name) {
			return true
		}
	}
	return false
}

func (s source) fitsStream() bool {
	return s.err == nil && s.size >= 0 && s.size <= objectstream.MaxPutObject && s.key.Validate() == nil
}

// streamsOf divides files among streams.
func streamsOf(files []source) (streams [][]source) {
	for len(files) > 0 {
		n, size := 0, int64(0)
		for n < min(len(files), objectstream.MaxObjects) && size+files[n].size <= streamBytes {
			size += files[n].size
			n++
		}
		streams, files = append(streams, files[:n]), files[n:]
	}
	return streams
}

// leave hands files to single puts.
func (u *streamUpload) leave(files ...source) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.others = append(u.others, files...)
}

func (u *streamUpload) putStream(ctx context.Context, files []source) {
	if u.isRefused.Load() {
		u.leave(files...)
		return
	}

	stream := u.buffers.Get().(*bytes.Buffer)
	stream.Reset()
	sent := u.pack(ctx, stream, files)
	if len(sent) == 0 {
		u.buffers.Put(stream)
		return
	}

	receipt, err := u.send(ctx, stream.Bytes())
	switch {
	case errors.Is(err, objectstream.ErrNotTaken):
		u.isRefused.Store(true)
	case err != nil && u.flags.ifAbsent: // a second put would take its own object for another one
		u.failAll(sent, wire.Errorf(wire.CodeOutcomeUnknown, "it may or may not have been stored: %v", err))
		return
	case err == nil && receipt.Error == nil: // otherwise net/http may still be reading it
		u.buffers.Put(stream)
	}
	u.account(sent, receipt)
}

// pack writes the files that differ from their objects to a stream, and returns them.
func (u *streamUpload) pack(ctx context.Context, stream io.Writer, files []source) (sent []streamedFile) {
	w := objectstream.NewWriter(stream)
	buffer := make([]byte, objectstream.MaxPutObject+1)

	for _, src := range files {
		data, isRead := readUnchanged(src, buffer)
		if ctx.Err() != nil {
			return nil
		}
		if !isRead {
			u.leave(src)
			continue
		}

		f := streamedFile{source: src, sum: objects.SumOf(data)}
		if info, isListed := u.stored[src.key]; isListed && u.flags.describes(info, src) && info.Sum == f.sum {
			u.finish(f, TransferResult{Skipped: true}, nil)
			continue
		}

		line := objectstream.Upload{Key: src.key, Size: src.size, Sum: &f.sum, ContentType: u.flags.options(src).ContentType}
		w.Upload(line, data) // a buffer never fails
		sent = append(sent, f)
	}
	return sent
}

// readUnchanged reads a file that still has its size into a longer buffer.
func readUnchanged(src source, buffer []byte) (data []byte, isRead bool) {
	f, err := os.Open(src.file)
	if err != nil {
		return nil, false
	}
	defer f.Close()

	n, err := io.ReadFull(f, buffer[:src.size+1])
	return buffer[:n], int64(n) == src.size && (err == io.EOF || err == io.ErrUnexpectedEOF)
}

// account reports the files that a receipt has settled, and leaves the others.
func (u *streamUpload) account(sent []streamedFile, receipt objectstream.Receipt) {
	failed := map[int]*wire.Error{}
	for _, refusal := range receipt.Failed {
		failed[refusal.Index] = refusal.Error
	}

	for i, f := range sent {
		switch err := failed[i]; {
		case i >= receipt.Received, err != nil && err.Code == wire.CodeUnavailable:
			u.leave(f.source)
		case err != nil:
			u.finish(f, TransferResult{}, err)
		default:
			u.finish(f, TransferResult{Sum: &f.sum}, nil)
		}
	}
}

func (u *streamUpload) failAll(sent []streamedFile, err error) {
	for _, f := range sent {
		u.finish(f, TransferResult{}, err)
	}
}

func (u *streamUpload) finish(f streamedFile, m TransferResult, err error) {
	m.Object, m.File, m.Size = string(u.id)+"/"+string(f.key), f.file, &f.size
	if err == nil {
		u.transfer.count(f.size)
	}
	u.transfer.end(m, err)
}
