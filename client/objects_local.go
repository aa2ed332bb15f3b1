package client

import (
	"context"
	"errors"
	"net/http"
	"os"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/objects/reststore"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/storage/localfile"
)

// LocalObject is one version of an object as a file on this machine. Do not write to it.
type LocalObject struct {
	Info objects.Info
	// File is open for reading, and can be mapped.
	File *os.File
	// Path leads to the same bytes until Close, also in a child process. It has the key's extension.
	Path string

	path *localfile.Path
}

// Close closes File, and removes Path. A second call returns an error, and does no harm.
func (o *LocalObject) Close() error { return errors.Join(o.path.Remove(), o.File.Close()) }

// LocalOptions configures Client.LocalObject.
type LocalOptions struct {
	// IfMatch, if not empty, requires that the object has one of these checksums.
	IfMatch []objects.Sum
	// NoFetch returns ErrUnavailable unless the agent passes the file of a bucket on this node.
	NoFetch bool
}

// LocalObject returns an object of any instance as a verified file, which the caller must close. On
// the node of the object's bucket, nothing is copied. Other nodes fetch it into their cache. Without
// the agent's unix socket, it is a temporary file.
//
// Errors: those of objects.Store.Get, and those of the temporary folder.
func (c *Client) LocalObject(ctx context.Context, id wire.FrameDBID, key objects.Key, opts LocalOptions) (*LocalObject, error) {
	if err := id.Validate(); err != nil {
		return nil, wire.InField("framedb_id", err)
	}
	if err := key.Validate(); err != nil {
		return nil, err
	}

	o := &LocalObject{}
	var err error
	if o.File, o.Info, err = c.receiveFile(ctx, id, key, opts); err != nil {
		return nil, err
	}
	if o.File == nil && opts.NoFetch {
		return nil, wire.Errorf(wire.CodeUnavailable, "this node's agent has no file of the object %q: get it, or leave out NoFetch", key)
	}

	c.leftovers.Do(localfile.RemoveLeftovers)
	if o.path, err = localfile.NewPath(string(key)); err != nil {
		o.File.Close()
		return nil, err
	}
	o.Path = o.path.Name

	if o.File != nil {
		err = o.path.Place(o.File, o.Info.Size)
	} else {
		err = c.download(ctx, o, id, key, opts)
	}
	if err != nil {
		o.Close()
		return nil, err
	}
	return o, nil
}

// receiveFile asks this node's agent for an object's descriptor. It leaves most errors to the get
// that follows, which retries and explains them.
func (c *Client) receiveFile(ctx context.Context, id wire.FrameDBID, key objects.Key, opts LocalOptions) (*os.File, objects.Info, error) {
	agent, err := c.agents.current(ctx)
	if err != nil || agent.socket == "" {
		return nil, objects.Info{}, nil
	}

	receiver := &localfile.Receiver{Socket: agent.socket, Wish: localfile.Fetch}
	if opts.NoFetch {
		receiver.Wish = localfile.Present
	}
	for _, sum := range opts.IfMatch {
		receiver.IfMatch = append(receiver.IfMatch, sum.ETag())
	}

	guarded, release := c.agents.guard(ctx, agent, guardInterval)
	defer release()

	backend := reststore.New(reststore.Config{Base: agent.base, ID: id, HTTP: c.agents.token.Client(&http.Client{Transport: receiver})})
	info, err := backend.Stat(guarded, key)
	file := receiver.Take()
	if err == nil {
		return file, info, nil
	}

	file.Close()
	switch {
	case errors.Is(err, wire.ErrPrecondition):
		return nil, info, wire.Errorf(wire.CodePrecondition, "the object %q has a different checksum", key)
	case errors.Is(err, wire.ErrNotFound) && wire.AsError(err).Field == "key":
		return nil, info, wire.Errorf(wire.CodeNotFound, "there is no object %q", key)
	case opts.NoFetch:
		return nil, info, err
	}
	return nil, info, nil
}

// download copies the object to the path of o, and opens that.
func (c *Client) download(ctx context.Context, o *LocalObject, id wire.FrameDBID, key objects.Key, opts LocalOptions) error {
	// Through an agent, so that the same token suffices as for the descriptor.
	r, err := c.storeThroughAgent(id).Get(ctx, key, objects.GetOptions{IfMatch: opts.IfMatch})
	if err != nil {
		return err
	}
	defer r.Close()

	o.Info = r.Info()
	if err := o.path.Write(r); err != nil {
		return err
	}

	o.File, err = os.Open(o.Path)
	return err
}
