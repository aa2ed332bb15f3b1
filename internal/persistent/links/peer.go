package links

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/hang"
)

const (
	// maxAnswer limits the bytes that are read of a file's description, or of an error.
	maxAnswer = 64 << 10
	// lagLimit is how long a request waits for entries of Raft that its sender already has.
	lagLimit = 5 * time.Second
)

// ScanLine is one line of the answer to another agent's scan. The last has Status or Failure.
type ScanLine struct {
	Files   int64            `json:"files"`
	Bytes   int64            `json:"bytes"`
	Status  *wire.LinkStatus `json:"status,omitempty"`
	Failure *wire.Error      `json:"failure,omitempty"`
}

// guardOfNode watches the requests to the link's node. It waits longer than that node's own guard,
// whose error says more.
func (l *link) guardOfNode() *guard {
	return l.service.peers.of("node " + string(l.scanner) + ", which has " + l.Origin + ",")
}

// ask sends a request about the link to its scanner, and returns the body of a successful response.
func (l *link) ask(ctx context.Context, method, route string, query url.Values) (io.ReadCloser, error) {
	if l.scanner == "" {
		return nil, unavailable("bucket %s has no owner yet: framedb status shows why", l.bucket)
	}

	query.Set("link", strconv.FormatUint(l.ModifyIndex, 10))
	res, err := l.service.cfg.Send(ctx, l.scanner, method, "/v1/framedbs/"+string(l.bucket)+"/"+route+"?"+query.Encode())
	if ctx.Err() != nil && err != nil {
		return nil, ctx.Err()
	} else if err != nil {
		return nil, unavailable("node %s, which has %s, does not answer: %v", l.scanner, l.Origin, err)
	}
	if res.StatusCode == http.StatusOK {
		return res.Body, nil
	}
	defer res.Body.Close()

	var failure wire.Failure
	if json.NewDecoder(io.LimitReader(res.Body, maxAnswer)).Decode(&failure) != nil || failure.Field != FieldFile {
		return nil, unavailable("node %s does not serve the link %q: status %d %s", l.scanner, l, res.StatusCode, failure.Message)
	}
	if failure.Code == wire.CodeConflict {
		return nil, errChanged
	}
	return nil, wire.Errorf(failure.Code, "%s", failure.Message)
}

func (l *link) statThere(ctx context.Context, key objects.Key) (Stat, error) {
	return guarded(ctx, l.guardOfNode(), func(ctx context.Context, _ *hang.Watch) (info Stat, err error) {
		body, err := l.ask(ctx, http.MethodGet, "linked-file", url.Values{"key": {string(key)}})
		if err != nil {
			return info, err
		}
		defer body.Close()

		text, err := io.ReadAll(io.LimitReader(body, maxAnswer))
		if err != nil || json.Unmarshal(text, &info) != nil {
			return info, unavailable("the answer of node %s about %q is cut off", l.scanner, key)
		}
		return info, nil
	})
}

func (l *link) openThere(ctx context.Context, s section) (io.ReadCloser, error) {
	query := url.Values{
		"key": {string(s.key)}, "stamp": {s.stamp.String()},
		"offset": {strconv.FormatInt(s.off, 10)}, "length": {strconv.FormatInt(s.n, 10)},
	}

	return guarded(ctx, l.guardOfNode(), func(ctx context.Context, _ *hang.Watch) (io.ReadCloser, error) {
		return openLasting(ctx, func(ctx context.Context) (io.ReadCloser, error) {
			return l.ask(ctx, http.MethodGet, "linked-file", query)
		})
	})
}

func (l *link) scanThere(ctx context.Context, req wire.ScanLinks, progress Progress) (wire.LinkStatus, error) {
	query := url.Values{"folder": {req.Folder}, "force": {strconv.FormatBool(req.Force)}, "if_new": {strconv.FormatBool(req.IfNew)}}
	if s := req.Selection; s != nil {
		query["kind"], query["include"], query["exclude"] = []string{string(s.Kind)}, s.Include, s.Exclude
		query.Set("files", s.Files)
	}

	return guarded(ctx, l.guardOfNode(), func(ctx context.Context, w *hang.Watch) (wire.LinkStatus, error) {
		query.Set("key", l.Folder)
		query.Set("seen", strconv.FormatUint(l.service.cfg.View().Index(), 10)) // the bucket may just have become ready
		body, err := l.ask(ctx, http.MethodPost, "link-scan", query)
		if err != nil {
			return wire.LinkStatus{}, err
		}
		defer body.Close()

		for lines := json.NewDecoder(body); ; w.Progress() {
			var line ScanLine
			err := lines.Decode(&line)

			switch {
			case err != nil:
				return wire.LinkStatus{}, unavailable("node %s has stopped answering during the scan of %q: %v", l.scanner, l, err)
			case line.Failure != nil:
				return wire.LinkStatus{}, line.Failure
			case line.Status != nil && line.Status.Scan != nil:
				return *line.Status, nil
			}
			progress(line.Files, line.Bytes)
		}
	})
}

// FieldFile is the Field of an error between agents that comes from the origin. Any other error says nothing about a file.
const FieldFile = "linked_file"

// Served is a link of this node, as another agent asks for it.
type Served struct{ link *link }

// Serve finds the link of a key or a folder for another agent, which knows it with this modify index.
// It first waits a moment for that entry of Raft, and for the entry seen, because this agent may lag.
//
// Errors: ErrUnavailable, as long as the two agents know different links.
func (s *Service) Serve(ctx context.Context, bucket wire.FrameDBID, key objects.Key, modifyIndex, seen uint64) (Served, error) {
	s.awaitIndex(ctx, max(modifyIndex, seen))

	l := s.linkOf(bucket, key)
	if l == nil || l.ModifyIndex != modifyIndex || l.scanner != s.cfg.Node {
		return Served{}, unavailable("the link has just been changed: retry")
	}
	return Served{l}, nil
}

func (s *Service) awaitIndex(ctx context.Context, index uint64) {
	ctx, cancel := context.WithTimeout(ctx, lagLimit)
	defer cancel()

	for view := s.cfg.View(); view.Index() < index; view = s.cfg.View() {
		view.WatchIndex()
		if view.Changed(ctx) != nil {
			return
		}
	}
}

// aboutFile marks an error as one that the other agent passes on.
func aboutFile(err error) error {
	known, hasCode := errors.AsType[*wire.Error](err)
	if !hasCode {
		return err
	}
	return &wire.Error{Code: known.Code, Message: known.Message, Field: FieldFile}
}

// Stat returns a file as it is now.
func (s Served) Stat(ctx context.Context, key objects.Key) (Stat, error) {
	info, err := s.link.statHere(ctx, key)
	return info, aboutFile(err)
}

// Copy writes n bytes from off of one version of a file. It writes none of another version.
func (s Served) Copy(ctx context.Context, w io.Writer, key objects.Key, stamp objects.Sum, off, n int64) error {
	o := s.link.newObject(objects.Info{Key: key, Sum: stamp})
	defer o.Close()
	o.Section(off, n)

	for {
		piece, err := o.Next(ctx)
		if err == io.EOF {
			return nil
		} else if err != nil {
			return aboutFile(err)
		}

		if _, err := w.Write(piece); err != nil {
			return err
		}
	}
}

// Scan is like Service.Scan, for this link.
func (s Served) Scan(ctx context.Context, req wire.ScanLinks, progress Progress) (wire.LinkStatus, error) {
	return s.link.scanHere(ctx, req, progress)
}
