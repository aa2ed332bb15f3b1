package reststore

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/transfer/localconn"
)

// This file has the calls on a local connection. Each leaves most failures to the same call over HTTP.

// verifiedHere are the flags of all gets.
const verifiedHere = localconn.WithInfo | localconn.Unverified

// maxBufferedPut is the largest object that a put reads ahead, so that it can be repeated over HTTP.
const maxBufferedPut = 1 << 20

func localConnectionsOf(client *http.Client) *localconn.Pool {
	if client == nil {
		return nil
	}
	if provider, ok := client.Transport.(localconn.Provider); ok {
		return provider.LocalConnections()
	}
	return nil
}

// begin returns nil if the call for a key must go over HTTP.
func (b *Backend) begin(ctx context.Context, key objects.Key) *localconn.Call {
	if len(key) > objects.MaxKey {
		return nil
	}
	return b.local.Begin(ctx, b.id)
}

// openLocally returns neither an object nor an error if the get must go over HTTP.
func (b *Backend) openLocally(ctx context.Context, key objects.Key) (objects.Object, error) {
	call := b.begin(ctx, key)
	if call == nil {
		return nil, nil
	}

	err := call.Request(localconn.Message{Kind: localconn.Get, Flags: verifiedHere, Key: key}, nil)
	var reply localReply
	if err == nil {
		reply, err = receive(call)
	}

	var sums []byte
	if err == nil && reply.Kind == localconn.File {
		sums = make([]byte, localconn.SumsLength(reply.Size))
		_, err = io.ReadFull(call, sums)
	}
	if err != nil {
		reply.File.Close()
		call.Fail(err)
		return nil, nil
	}

	o := &object{b: b, info: reply.info, end: reply.Size}
	if reply.Kind == localconn.Bytes && reply.Size > 0 {
		o.body = &inlineBody{call: call, left: reply.Size}
		return o, nil
	}

	call.Finish()
	switch reply.Kind {
	case localconn.Bytes:
		return o, nil
	case localconn.File:
		return &fileObject{rest: o, file: reply.File, sums: sums}, nil
	case localconn.Failed:
		return nil, reply.failure
	}
	return nil, nil
}

// localReply is a reply with its decoded Extra.
type localReply struct {
	localconn.Message
	info    objects.Info
	failure *wire.Error
}

// receive reads the reply to a get or a stat.
func receive(call *localconn.Call) (localReply, error) {
	m, err := call.Receive()
	if err != nil {
		return localReply{}, err
	}

	reply, err := decode(m)
	if err == nil && (m.Kind == localconn.Bytes || m.Kind == localconn.File) && reply.info.Size != m.Size {
		err = localconn.ErrMalformed
	}
	if err != nil {
		m.File.Close()
		return localReply{}, err
	}
	return reply, nil
}

func decode(m localconn.Message) (reply localReply, err error) {
	reply.Message = m

	switch m.Kind {
	case localconn.Bytes, localconn.File, localconn.Stored:
		err = json.Unmarshal(m.Extra, &reply.info)
	case localconn.Failed:
		reply.failure = new(wire.Error)
		err = json.Unmarshal(m.Extra, reply.failure)
	case localconn.UseHTTP, localconn.Deleted:
	default:
		err = localconn.ErrMalformed
	}
	return reply, err
}

// inlineBody reads the bytes that follow a reply. It ends the call with the last of them.
type inlineBody struct {
	call *localconn.Call // nil once the call has ended
	left int64
}

func (r *inlineBody) Read(p []byte) (int, error) {
	if r.call == nil {
		return 0, io.EOF
	}

	r.call.Renew()
	n, err := r.call.Read(p[:min(int64(len(p)), r.left)])
	r.left -= int64(n)

	switch {
	case err != nil:
		r.call.Fail(err)
		r.call = nil
	case r.left == 0:
		r.call.Finish()
		r.call = nil
	}
	return n, err
}

func (r *inlineBody) Close() error {
	if r.call != nil {
		r.call.Fail(nil)
		r.call = nil
	}
	return nil
}

// getBatchLocally adds what it can to contents, and returns the keys that are left for HTTP.
func (b *Backend) getBatchLocally(ctx context.Context, keys []objects.Key, limit int64, contents map[objects.Key]objects.Content) []objects.Key {
	for done := 0; done < len(keys); {
		call := b.local.Begin(ctx, b.id)
		if call == nil {
			return keys[done:]
		}

		some := keys[done:min(done+localconn.MaxKeys, len(keys))]
		n, err := b.receiveBatch(ctx, call, some, limit, contents)
		done += n
		if err != nil {
			call.Fail(err)
			return keys[done:]
		}
		call.Finish()
	}
	return nil
}

var errUseHTTP = errors.New("the agent leaves the call to HTTP")

// receiveBatch returns for how many of the keys it has a reply.
func (b *Backend) receiveBatch(ctx context.Context, call *localconn.Call, keys []objects.Key, limit int64, contents map[objects.Key]objects.Content) (int, error) {
	if slices.ContainsFunc(keys, func(key objects.Key) bool { return len(key) > objects.MaxKey }) {
		return 0, errUseHTTP
	}

	request := localconn.Message{Kind: localconn.GetMany, Flags: verifiedHere, Extra: localconn.AppendKeys(nil, keys)}
	if err := call.Request(request, nil); err != nil {
		return 0, err
	}

	for i, key := range keys {
		call.Renew()
		reply, err := receive(call)
		if err != nil {
			return i, err
		}

		var data []byte
		switch reply.Kind {
		case localconn.Bytes:
			data = make([]byte, reply.Size)
			if _, err := io.ReadFull(call, data); err != nil {
				return i, err
			}
		case localconn.File:
			if reply.Size <= limit {
				data = make([]byte, reply.Size)
				err = b.local.ReadFile(ctx, b.id, reply.File, data, 0)
			}
			reply.File.Close()
			if err != nil {
				return i, err
			}
		case localconn.Failed:
			reply.info.Key = key
		default:
			return i, errUseHTTP
		}
		keep(contents, reply.info, reply.failure, data, limit)
	}
	return len(keys), nil
}

// readForLocalPut returns the whole object, or nil if it has read nothing because the put is for HTTP alone.
func (b *Backend) readForLocalPut(src *objects.Source, buffer func(size int) []byte) ([]byte, error) {
	data, err := src.ReadInPlace(localconn.MaxPut)
	size := src.Announced()
	if data != nil || err != nil || size <= 0 || size > maxBufferedPut {
		return data, err
	}

	// The further byte makes src check the size and the checksum.
	data = buffer(int(size) + 1)
	n := 0
	for err == nil {
		var more int
		more, err = src.Read(data[n:])
		n += more
	}
	if err != io.EOF {
		return nil, err
	}
	return data[:n], nil
}

// putLocally reports false if it has not read from src.
func (b *Backend) putLocally(ctx context.Context, key objects.Key, src *objects.Source, opts objects.PutOptions) (_ objects.Info, isDone bool, _ error) {
	if opts.Replicas != 0 || opts.ReplicaTimeout != 0 {
		return objects.Info{}, false, nil
	}
	call := b.begin(ctx, key)
	if call == nil {
		return objects.Info{}, false, nil
	}

	var pooled *buffers.Buffer
	defer func() { b.bufs.Put(pooled) }()
	data, err := b.readForLocalPut(src, func(size int) []byte {
		pooled = b.bufs.Get(size - 1) // a buffer has spare bytes
		return pooled.Bytes[:size]
	})
	if data == nil {
		call.Finish()
		return objects.Info{}, err != nil, err
	}

	opts.Size, opts.Checksum, opts.ChecksumAtEnd = new(int64(len(data))), new(src.Sum()), nil
	info, err := sendPut(call, key, data, opts)
	if errors.Is(err, localconn.ErrNotApplied) {
		overHTTP := *b
		overHTTP.local = nil
		info, err = objects.New(&overHTTP).Put(ctx, key, bytes.NewReader(data), opts)
	}
	return info, true, err
}

func sendPut(call *localconn.Call, key objects.Key, data []byte, opts objects.PutOptions) (objects.Info, error) {
	header := http.Header{}
	putHeaders(header, opts)
	header.Del("Expect")

	request := localconn.Message{Kind: localconn.Put, Key: key, Extra: linesOf(header), Size: int64(len(data))}
	return change(call, request, data, localconn.Stored)
}

func linesOf(header http.Header) []byte {
	var lines bytes.Buffer
	header.Write(&lines)
	return lines.Bytes()
}

// change sends a put or a delete, and ends the call.
//
// Errors: localconn.ErrNotApplied, ErrOutcomeUnknown, and those of the agent.
func change(call *localconn.Call, request localconn.Message, data []byte, success localconn.Kind) (objects.Info, error) {
	m, err := call.Change(request, data)
	if errors.Is(err, localconn.ErrNotApplied) {
		return objects.Info{}, err
	}

	var reply localReply
	if err == nil {
		reply, err = decode(m)
	}

	switch {
	case err != nil:
		return objects.Info{}, unknown(err)
	case reply.Kind == localconn.Failed:
		return objects.Info{}, reply.failure
	case reply.Kind != success:
		return objects.Info{}, unknown(localconn.ErrMalformed)
	}
	return reply.info, nil
}

// deleteLocally reports false if it has changed nothing, and the delete must go over HTTP.
func (b *Backend) deleteLocally(ctx context.Context, key objects.Key, opts objects.DeleteOptions) (isDone bool, _ error) {
	if opts.Replicas != 0 || opts.ReplicaTimeout != 0 {
		return false, nil
	}
	call := b.begin(ctx, key)
	if call == nil {
		return false, nil
	}

	header := http.Header{}
	setCondition(header, opts.Condition)

	_, err := change(call, localconn.Message{Kind: localconn.Delete, Key: key, Extra: linesOf(header)}, nil, localconn.Deleted)
	return !errors.Is(err, localconn.ErrNotApplied), err
}

// statLocally reports false if the stat must go over HTTP.
func (b *Backend) statLocally(ctx context.Context, key objects.Key) (_ objects.Info, isDone bool, _ error) {
	call := b.begin(ctx, key)
	if call == nil {
		return objects.Info{}, false, nil
	}

	err := call.Request(localconn.Message{Kind: localconn.Stat, Key: key}, nil)
	var reply localReply
	if err == nil {
		reply, err = receive(call)
	}
	if err != nil {
		call.Fail(err)
		return objects.Info{}, false, nil
	}

	call.Finish()
	if reply.Kind == localconn.Failed {
		return objects.Info{}, true, reply.failure
	}
	return reply.info, reply.Kind == localconn.Stored, nil
}
