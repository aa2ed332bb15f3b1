package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/minio/minio-go/v7"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// objectCalls are the calls of a client in this process.
type objectCalls struct {
	put func(key string, data []byte) error
	// get fills the buffer with the object, or with the range if that is not nil.
	get    func(key string, part *objects.Range, buffer []byte) error
	delete func(key string) error
}

func (c objectCalls) way(name string, servers []int) *objectWay {
	// The objects of a size all have the same bytes, and each client keeps its buffer.
	data, buffers := map[int][]byte{}, map[int][]byte{}

	return &objectWay{name: name, servers: servers, prepare: func(l objectLoad) func() error {
		if data[l.Size] == nil {
			data[l.Size] = newData(l.Size)
		}
		for client := range l.Clients {
			if l.Call != callPut && l.Call != callDelete && len(buffers[client]) != l.Size {
				buffers[client] = newBuffer(l.Size)
			}
		}
		return func() error {
			return l.each(func(client, i int) error { return c.call(l, i, data[l.Size], buffers[client]) })
		}
	}}
}

func (c objectCalls) call(l objectLoad, i int, data, buffer []byte) error {
	var part *objects.Range
	switch l.Call {
	case callPut:
		return c.put(l.key(i), data)
	case callDelete:
		return c.delete(l.key(i))
	case callRange:
		part = &objects.Range{Offset: int64(i * 1_234_567 % (l.Size - rangeSize)), Length: rangeSize}
		data, buffer = data[part.Offset:][:rangeSize], buffer[:rangeSize]
	}

	last := len(data) - 1
	buffer[0], buffer[last] = ^data[0], ^data[last]
	if err := c.get(l.key(i), part, buffer); err != nil {
		return err
	}

	if buffer[0] != data[0] || buffer[last] != data[last] || (l.Compare && !bytes.Equal(buffer, data)) {
		return fmt.Errorf("%s: the bytes differ from those written", l.key(i))
	}
	return nil
}

// readExactly closes a body that must fill the buffer and then end.
func readExactly(body io.ReadCloser, buffer []byte) error {
	defer body.Close()
	if _, err := io.ReadFull(body, buffer); err != nil {
		return err
	}

	more, err := io.Copy(io.Discard, body)
	if more > 0 {
		return fmt.Errorf("read %d bytes too many", more)
	}
	return err
}

func rangeHeader(part *objects.Range) string {
	return fmt.Sprintf("bytes=%d-%d", part.Offset, part.Offset+part.Length-1)
}

func (s *s3System) s3Way() *objectWay {
	get := func(key string, part *objects.Range, buffer []byte) error {
		var opts minio.GetObjectOptions
		if part != nil {
			opts.Set("Range", rangeHeader(part))
		}
		body, _, _, err := s.client.GetObject(s.ctx, s.bucket, key, opts)
		if err != nil {
			return err
		}
		return readExactly(body, buffer)
	}
	return objectCalls{put: s.put, get: get, delete: s.delete}.way(s.name+", S3", s.pids)
}

// goWay uses the Go client, as a program on the agent's node does.
func (b *bench) goWay(name string, a *agent, id wire.FrameDBID, pids []int) *objectWay {
	store := must(a.api.Objects(b.ctx, id))
	return objectCalls{
		put: func(key string, data []byte) error {
			size := int64(len(data))
			return errOf(store.Put(b.ctx, objects.Key(key), bytes.NewReader(data), objects.PutOptions{Size: &size}))
		},
		get: func(key string, part *objects.Range, buffer []byte) error {
			r, err := store.Get(b.ctx, objects.Key(key), objects.GetOptions{Range: part})
			if err != nil {
				return err
			}
			return readExactly(r, buffer)
		},
		delete: func(key string) error { return store.Delete(b.ctx, objects.Key(key), objects.Condition{}) },
	}.way(name+", Go", pids)
}

// redisWay reads no ranges.
func (b *bench) redisWay(to *target, pids []int) *objectWay {
	rdb := to.redis.WithTimeout(timeout)
	return objectCalls{
		put: func(key string, data []byte) error { return rdb.Set(b.ctx, key, data, 0).Err() },
		get: func(key string, _ *objects.Range, buffer []byte) error {
			return rdb.GetToBuffer(b.ctx, key, buffer[:cap(buffer)]).Err()
		},
		delete: func(key string) error { return rdb.Del(b.ctx, key).Err() },
	}.way("go-redis", pids)
}

// ingestionWay puts frames in batches of 64, and leaves the other calls to the Go client.
func (s *s3System) ingestionWay() *objectWay {
	must(s.agent.api.PutIngestion(s.ctx, benchSource, wire.IngestionSpec{Target: s3Bucket}))
	others := s.goWay(s.name, s.agent, s3Bucket, s.pids)

	return &objectWay{name: s.name + ", ingestion", servers: s.pids, prepare: func(l objectLoad) func() error {
		if l.Call != callPut {
			return others.prepare(l)
		}

		sizes, all := []ingest.Size{{Name: sizeLabel, Data: newData(l.Size)}}, make([]ingest.Frame, l.Objects)
		for i := range all {
			all[i] = ingest.Frame{Key: l.frame(i), Sizes: sizes}
		}
		return func() error { return s.ingestAll(all) }
	}}
}

func (s *s3System) ingestAll(all []ingest.Frame) error {
	opts := client.IngestOptions{Level: ingest.Level{Promise: ingest.Master}}
	for batch := range slices.Chunk(all, 64) {
		for _, result := range must(s.agent.api.Ingest(s.ctx, benchSource, batch, opts)) {
			if result.Error != nil {
				return result.Error
			}
		}
	}

	// The spool may have acknowledged frames that are not stored yet.
	last := all[len(all)-1].Key.Data(sizeLabel)
	s.agent.await(s.ctx, func(ctx context.Context) error {
		return errOf(s.client.StatObject(ctx, s.bucket, last, minio.StatObjectOptions{}))
	})
	return nil
}
