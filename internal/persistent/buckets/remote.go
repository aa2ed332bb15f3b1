package buckets

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// maxFailure limits the bytes that are read of an error response.
const maxFailure = 64 << 10

// remote is the Dir of another node, which that node's agent serves.
type remote struct {
	service  *Service
	id       wire.FrameDBID
	identity string
	node     wire.NodeName
	isMember bool
}

var _ bodies.Store = remote{}

// Write implements bodies.Store. It reads nothing before the other agent has admitted the request.
func (r remote) Write(ctx context.Context, name bodies.Name, body io.Reader, size int64) error {
	sent := objects.NewSummer()
	query := url.Values{}
	if r.isMember {
		query.Set(QueryMember, "true")
	}

	req, err := r.request(ctx, http.MethodPut, "bodies/"+name.String(), query, io.TeeReader(body, sent))
	if err != nil {
		return err
	}
	req.ContentLength = size
	req.Header.Set("Expect", "100-continue")

	res, err := r.send(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()

	if res.Header.Get(wire.HeaderChecksum) != sent.Sum().String() {
		return wire.Errorf(wire.CodeUnavailable, "node %s has received other bytes than were sent: check the network, and retry", r.node)
	}
	return nil
}

// dial connects to another agent.
func (s *Service) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()

	conn, err := s.cfg.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return peerConn{Conn: conn, buffers: &s.buffers}, nil
}

// peerConn sends a request's body in large pieces. net/http would wake the other agent for each 32 KiB.
type peerConn struct {
	net.Conn
	buffers *buffers.Pool
}

func (c peerConn) ReadFrom(r io.Reader) (int64, error) {
	buffer := c.buffers.Get(pieceSize)
	defer c.buffers.Put(buffer)

	// The connection's own ReadFrom would ignore the buffer.
	return io.CopyBuffer(struct{ io.Writer }{c.Conn}, r, buffer.Bytes[:pieceSize])
}

// Open implements bodies.Store.
func (r remote) Open(ctx context.Context, s bodies.Section) (io.ReadCloser, error) {
	query := url.Values{}
	for name, n := range map[string]int64{"size": s.Size, "offset": s.Offset, "length": s.Length} {
		query.Set(name, strconv.FormatInt(n, 10))
	}

	req, err := r.request(ctx, http.MethodGet, "bodies/"+s.Name.String(), query, nil)
	if err != nil {
		return nil, err
	}

	res, err := r.send(req)
	if err != nil {
		return nil, err
	}
	return res.Body, nil
}

// Remove implements bodies.Store. It always fails, because the bucket's own node sweeps it.
func (r remote) Remove(context.Context, []bodies.Name) error {
	return wire.Errorf(wire.CodeForbidden, "only the agent of node %s removes the files of bucket %s", r.node, r.id)
}

// WriteRecord implements bodies.Recorder.
func (r remote) WriteRecord(ctx context.Context, name bodies.Name, record []byte) error {
	req, err := r.request(ctx, http.MethodPut, "bodies/"+name.String()+"/record", url.Values{}, bytes.NewReader(record))
	if err != nil {
		return err
	}

	res, err := r.send(req)
	if err != nil {
		return err
	}
	return res.Body.Close()
}

// request takes a path below the bucket's routes.
func (r remote) request(ctx context.Context, method, path string, query url.Values, body io.Reader) (*http.Request, error) {
	node, registered := r.service.cfg.View().Node(r.node)
	if !registered {
		return nil, wire.Errorf(wire.CodeUnavailable, "the files of bucket %s are on node %s, which is not registered: start its agent", r.id, r.node)
	}

	query.Set("identity", r.identity)
	address := fmt.Sprintf("http://%s/v1/framedbs/%s/%s?%s", node.Address, r.id, path, query.Encode())
	return http.NewRequestWithContext(ctx, method, address, body)
}

// send returns a successful response, or the other agent's error.
func (r remote) send(req *http.Request) (*http.Response, error) {
	res, err := r.service.peers.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	if res.StatusCode < http.StatusMultipleChoices {
		return res, nil
	}
	defer res.Body.Close()

	var failure wire.Failure
	if json.NewDecoder(io.LimitReader(res.Body, maxFailure)).Decode(&failure) != nil || failure.Code == "" {
		return nil, transient("node %s answers with status %d", r.node, res.StatusCode)
	}

	isFinal := failure.Code == wire.CodeUnavailable && failure.Field == FieldDisk
	if isFinal || failure.Code == wire.CodeCorrupt || failure.Code == wire.CodeDiskFull {
		return nil, wire.Errorf(failure.Code, "%s", failure.Message)
	}

	// The other agent is starting or stopping, or has not learned of the bucket yet.
	return nil, transient("node %s does not serve the files of bucket %s: %s", r.node, r.id, failure.Message)
}

// QueryMember marks a write by an agent which knows that the bucket has three copies.
const QueryMember = "member"

// FieldDisk is the Field of an ErrUnavailable between agents that comes from the disk. Nobody waits for it.
const FieldDisk = "bodies"

// Upgrade opens a connection to a route of another agent.
// ctx limits only the opening.
func (s *Service) Upgrade(ctx context.Context, node wire.NodeName, path, protocol string) (io.ReadWriteCloser, error) {
	peer, registered := s.cfg.View().Node(node)
	if !registered {
		return nil, transient("node %s is not registered", node)
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+peer.Address+path, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Connection", "Upgrade")
	req.Header.Set("Upgrade", protocol)

	res, err := s.peers.RoundTrip(req)
	if err != nil {
		return nil, err
	}

	conn, isUpgraded := res.Body.(io.ReadWriteCloser)
	if !isUpgraded {
		res.Body.Close()
		return nil, transient("node %s answers with status %d", node, res.StatusCode)
	}
	return conn, nil
}
