package peers

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/stall"
)

// maxFailure limits the bytes that are read of an error response.
const maxFailure = 64 << 10

// Dir is the folder of another node, which that node's agent serves.
type Dir struct {
	client   *Client
	id       wire.FrameDBID
	identity string
	node     wire.NodeName
	isMember bool
}

var (
	_ bodies.Store  = Dir{}
	_ bodies.Linker = Dir{}
)

// Dir returns the folder that a bucket has on another node.
func (c *Client) Dir(p *wire.PersistentInstance, node wire.NodeName) Dir {
	return Dir{client: c, id: p.ID, identity: p.Bodies.Identity, node: node, isMember: p.Layout().Kind == wire.FilesOnMembers}
}

// Watched returns the store that a database gets.
func (d Dir) Watched() stall.Store {
	return stall.Store{Next: d, What: fmt.Sprintf("node %s, which has the files of bucket %s,", d.node, d.id), Limit: stall.Limit}
}

// Write implements bodies.Store. It reads nothing before the other agent has admitted the request.
func (d Dir) Write(ctx context.Context, name bodies.Name, body io.Reader, size int64) error {
	sent := objects.NewSummer()
	query := url.Values{}
	if d.isMember {
		query.Set(QueryMember, "true")
	}

	req, err := d.request(ctx, http.MethodPut, "bodies/"+name.String(), query, io.TeeReader(body, sent))
	if err != nil {
		return err
	}
	req.ContentLength = size
	req.Header.Set("Expect", "100-continue")

	res, err := d.send(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()

	if res.Header.Get(wire.HeaderChecksum) != sent.Sum().String() {
		return wire.Errorf(wire.CodeUnavailable, "node %s has received other bytes than were sent: check the network, and retry", d.node)
	}
	return nil
}

// Open implements bodies.Store.
func (d Dir) Open(ctx context.Context, s bodies.Section) (io.ReadCloser, error) {
	query := url.Values{}
	for name, n := range map[string]int64{"size": s.Size, "offset": s.Offset, "length": s.Length} {
		query.Set(name, strconv.FormatInt(n, 10))
	}

	req, err := d.request(ctx, http.MethodGet, "bodies/"+s.Name.String(), query, nil)
	if err != nil {
		return nil, err
	}

	res, err := d.send(req)
	if err != nil {
		return nil, err
	}
	return res.Body, nil
}

// Remove implements bodies.Store. It always fails, because the bucket's own node sweeps it.
func (d Dir) Remove(context.Context, []bodies.Name) error {
	return wire.Errorf(wire.CodeForbidden, "only the agent of node %s removes the files of bucket %s", d.node, d.id)
}

// WriteRecord implements bodies.Recorder.
func (d Dir) WriteRecord(ctx context.Context, name bodies.Name, record []byte) error {
	req, err := d.request(ctx, http.MethodPut, "bodies/"+name.String()+"/record", url.Values{}, bytes.NewReader(record))
	if err != nil {
		return err
	}

	res, err := d.send(req)
	if err != nil {
		return err
	}
	return res.Body.Close()
}

// Link implements bodies.Linker.
func (d Dir) Link(ctx context.Context, from, to bodies.Name) error {
	ctx, cancel := context.WithTimeout(ctx, stall.Limit)
	defer cancel()

	req, err := d.request(ctx, http.MethodPut, "bodies/"+to.String()+"/link", url.Values{"from": {from.String()}}, nil)
	if err != nil {
		return err
	}

	res, err := d.send(req)
	if err != nil {
		return err
	}
	return res.Body.Close()
}

// Drain returns when the other agent has no call to the bucket.
func (d Dir) Drain(ctx context.Context) error {
	req, err := d.request(ctx, http.MethodPost, "drain", url.Values{}, nil)
	if err != nil {
		return err
	}

	res, err := d.send(req)
	if err != nil {
		return err
	}
	return res.Body.Close()
}

// ReadBelow calls read with a file or a listing of the folder, and ends a transfer that stalls.
func (d Dir) ReadBelow(ctx context.Context, name string, read func(body io.Reader, length int64) error) error {
	req, err := d.request(ctx, http.MethodGet, "folder", url.Values{"path": {name}}, nil)
	if err != nil {
		return err
	}

	var res *http.Response
	body, err := d.Watched().Download(ctx, func(ctx context.Context) (_ io.ReadCloser, length int64, err error) {
		if res, err = d.send(req.WithContext(ctx)); err != nil {
			return nil, 0, err
		}
		return res.Body, res.ContentLength, nil
	})
	if err != nil {
		return err
	}
	defer body.Close()

	if res.StatusCode == http.StatusNoContent {
		return wire.Errorf(wire.CodeNotFound, "a folder on node %s has just been deleted", d.node)
	}
	return read(body, res.ContentLength)
}

// request takes a path below the bucket's routes.
func (d Dir) request(ctx context.Context, method, path string, query url.Values, body io.Reader) (*http.Request, error) {
	node, registered := d.client.cfg.View().Node(d.node)
	if !registered {
		return nil, wire.Errorf(wire.CodeUnavailable, "the files of bucket %s are on node %s, which is not registered: start its agent", d.id, d.node)
	}

	query.Set("identity", d.identity)
	address := fmt.Sprintf("http://%s/v1/framedbs/%s/%s?%s", node.Address, d.id, path, query.Encode())
	return http.NewRequestWithContext(ctx, method, address, body)
}

// send returns a successful response, or the other agent's error.
func (d Dir) send(req *http.Request) (*http.Response, error) {
	res, err := d.client.transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	if res.StatusCode < http.StatusMultipleChoices {
		return res, nil
	}
	defer res.Body.Close()

	var failure wire.Failure
	if json.NewDecoder(io.LimitReader(res.Body, maxFailure)).Decode(&failure) != nil || failure.Code == "" {
		return nil, bodies.Transient("node %s answers with status %d", d.node, res.StatusCode)
	}

	isFinal := failure.Code == wire.CodeUnavailable && failure.Field == FieldDisk
	if isFinal || failure.Code == wire.CodeCorrupt || failure.Code == wire.CodeDiskFull {
		return nil, wire.Errorf(failure.Code, "%s", failure.Message)
	}

	// The other agent is starting or stopping, or has not learned of the bucket yet.
	return nil, bodies.Transient("node %s does not serve the files of bucket %s: %s", d.node, d.id, failure.Message)
}

// QueryMember marks a write by an agent which knows that the bucket has three copies.
const QueryMember = "member"

// FieldDisk is the Field of an ErrUnavailable between agents that comes from the disk. Nobody waits for it.
const FieldDisk = "bodies"
