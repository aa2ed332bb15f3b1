package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/localfile"
	"github.com/framedb/framedb/internal/transfer/reststore"
)

// LocalObject is one version of an object as a file on this machine.
type LocalObject struct {
	Info objects.Info
	// File is open for reading, and can be mapped.
	File *os.File
	// Path leads to the same bytes until Close, also in a child process. It has the key's extension.
	// A write to it fails or changes a private copy, unless LocalOptions.Unguarded is set.
	// For a linked file on this node it is the original, which a write changes.
	Path string
	// WhyCopied says why Path is a copy of a large file that the agent has passed, and what would
	// avoid that. It is empty for a link, a reflink, a small object and a download.
	WhyCopied string

	path       *localfile.Path
	isOriginal bool // File is the user's own, which a link shows
}

// Close closes File, and removes Path unless that is an original. A second call returns an error, and does no harm.
func (o *LocalObject) Close() error { return errors.Join(o.path.Remove(), o.File.Close()) }

// LocalOptions configures Client.LocalObject.
type LocalOptions struct {
	// IfMatch, if not empty, requires that the object has one of these checksums.
	IfMatch []objects.Sum
	// NoFetch returns ErrUnavailable unless the agent passes the file of a bucket on this node.
	NoFetch bool
	// Unguarded avoids the copy for a caller that only reads, and does not resolve links. A write
	// to such a path can destroy the stored object.
	Unguarded bool
}

// LocalObject returns an object of any instance as a verified file, which the caller must close.
// Other nodes than that of the object's bucket fetch it into their cache. The path is a link to the
// agent's file if this program can reach that file and cannot change it. Otherwise it is a temporary
// copy: for root, for the agent's user, in most containers, and without the agent's unix socket.
//
// A linked file is not verified. On a node that has its directory, the path is the original if this
// program can open that by its name.
//
// Errors: those of objects.Store.Get, and those of the temporary folder.
func (c *Client) LocalObject(ctx context.Context, id wire.FrameDBID, key objects.Key, opts LocalOptions) (*LocalObject, error) {
	if err := id.Validate(); err != nil {
		return nil, wire.InField("framedb_id", err)
	}
	if err := key.Validate(); err != nil {
		return nil, err
	}

	o, err := c.receiveFile(ctx, id, key, opts)
	if err != nil {
		return nil, err
	}
	if c.placeOriginal(o) {
		return o, nil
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
		err = c.place(ctx, o, opts)
	} else {
		err = c.download(ctx, o, id, key, opts)
	}
	if err != nil {
		o.Close()
		return nil, err
	}
	return o, nil
}

// placeOriginal gives o the path of its original, and reports whether it could.
func (c *Client) placeOriginal(o *LocalObject) bool {
	if !o.isOriginal {
		return false
	}

	c.leftovers.Do(localfile.RemoveLeftovers)
	o.path, _ = localfile.OriginalPath(o.File, string(o.Info.Key)) // a copy then reports the temporary folder's error
	if o.path == nil {
		return false
	}

	o.Path = o.path.Name
	return true
}

// place gives the file of o its path. The first copy that could be avoided is logged.
func (c *Client) place(ctx context.Context, o *LocalObject, opts LocalOptions) (err error) {
	from := localfile.Source{File: o.File, Size: o.Info.Size, Unguarded: opts.Unguarded, IsOriginal: o.isOriginal}
	o.WhyCopied, err = o.path.Place(ctx, from)
	if o.WhyCopied == "" {
		return err
	}
	if err != nil {
		return fmt.Errorf("%w. The path is a copy because %s", err, o.WhyCopied)
	}

	c.firstCopy.Do(func() {
		c.log.Warn("the path of an object is a copy; further copies are not logged", "key", o.Info.Key, "why", o.WhyCopied)
	})
	return nil
}

// receiveFile asks this node's agent for an object's descriptor. It leaves most errors to the get
// that follows, which retries and explains them. The result has no path, and may have no file.
func (c *Client) receiveFile(ctx context.Context, id wire.FrameDBID, key objects.Key, opts LocalOptions) (*LocalObject, error) {
	agent, err := c.agents.current(ctx)
	if err != nil || agent.socket == "" {
		return &LocalObject{}, nil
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
		return &LocalObject{Info: info, File: file, isOriginal: file != nil && receiver.IsOriginal}, nil
	}

	file.Close()
	switch {
	case errors.Is(err, wire.ErrPrecondition):
		return nil, wire.Errorf(wire.CodePrecondition, "the object %q has a different checksum", key)
	case errors.Is(err, wire.ErrNotFound) && wire.AsError(err).Field == "key":
		return nil, wire.Errorf(wire.CodeNotFound, "there is no object %q", key)
	case opts.NoFetch:
		return nil, err
	}
	return &LocalObject{}, nil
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
	if err := o.path.Write(r, o.Info.Size); err != nil {
		return err
	}

	o.File, err = os.Open(o.Path)
	return err
}
