package links

import (
	"context"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/hang"
	"github.com/framedb/framedb/internal/persistent/s3client"
	"github.com/framedb/framedb/internal/persistent/s3url"
)

// The link of a job on a URL names no entry of the setting origins. A personal agent reads it with the credentials
// that the caller lends, and any other agent through an entry that covers the URL.

// Locate gives a URL the server of the entries that cover it, unless it has one.
//
// Errors: ErrInvalidArgument, with the remedy.
func (s *Service) Locate(url s3url.URL) (s3url.URL, error) {
	if url.Server != "" {
		return url, nil
	}
	if s.cfg.Origins.lent != nil {
		return url, wire.Errorf(wire.CodeInvalidArgument,
			"the personal agent reads %s with a program's credentials: use Python or framedb job run, with the address personal or with none", url)
	}

	located := url
	for _, name := range s.cfg.Origins.covering(url) {
		server := s.cfg.Origins.locations[name].Server
		if located.Server != "" && located.Server != server {
			return url, wire.Errorf(wire.CodeInvalidArgument,
				"the agent has origins for %s on %s and on %s: name the server, as in %s", url, located.Server, server, located.Qualified())
		}
		located.Server = server
	}

	if located.Server == "" {
		return url, errNotCovered(wire.CodeInvalidArgument, s.cfg.Node, url)
	}
	return located, nil
}

func errNotCovered(code wire.Code, node wire.NodeName, url s3url.URL) error {
	return wire.Errorf(code, "%s is not below an origin of node %s, which never takes a program's credentials. "+
		"Add its bucket to the setting origins of all agents, and restart them; or use the address personal", url, node)
}

func locationOf(t s3client.Target) s3url.URL {
	location := s3url.URL{Server: s3url.ServerOf(t.Endpoint, t.Insecure), Bucket: t.Bucket}
	if t.Prefix != "" {
		location.Prefix = strings.TrimSuffix(t.Prefix, "/") + "/"
	}
	return location
}

// covering returns the names of the entries in which a URL lies, the narrowest first.
func (o *Origins) covering(url s3url.URL) []string {
	if strings.Contains("/"+url.Prefix, "/../") { // a server may resolve that
		return nil
	}

	names := slices.DeleteFunc(slices.Sorted(maps.Keys(o.locations)), func(name string) bool {
		entry := o.locations[name]
		isOnServer := url.Server == "" || url.Server == entry.Server
		return !isOnServer || url.Bucket != entry.Bucket || !strings.HasPrefix(url.Prefix, entry.Prefix)
	})
	slices.SortStableFunc(names, func(a, b string) int { return len(o.locations[b].Prefix) - len(o.locations[a].Prefix) })
	return names
}

func (l *link) openURL(ctx context.Context, url s3url.URL, w *hang.Watch) (tree, error) {
	origins := l.service.cfg.Origins
	t := &s3Tree{origin: url.String(), prefix: url.Prefix, selection: l.selection(), watch: w}

	if origins.lent != nil {
		readers := origins.lent(ctx, url)
		if readers == nil {
			return nil, errNoLoan(url)
		}
		t.reader, t.isLent = readers, true
		return t, nil
	}

	names := origins.covering(url)
	if len(names) == 0 {
		return nil, errNotCovered(wire.CodeUnavailable, l.service.cfg.Node, url)
	}
	t.reader, t.prefix = origins.readers[names[0]], strings.TrimPrefix(url.Prefix, origins.locations[names[0]].Prefix)
	return t, nil
}

// isLent reports whether the link is read with a program's credentials. Only jobs and their readers scan it then.
func (l *link) isLent() bool {
	_, isURL := s3url.FromOrigin(l.Origin)
	return isURL && l.service.cfg.Origins.lent != nil
}

// checkLoan fails for a link that needs a program's credentials, while the caller lends none. That is its usual state, so
// nobody records or reports it.
func (l *link) checkLoan(ctx context.Context) error {
	if url, _ := s3url.FromOrigin(l.Origin); l.isLent() && l.service.cfg.Origins.lent(ctx, url) == nil {
		return errNoLoan(url)
	}
	return nil
}

// CanRead reports whether the origin gives the caller a linked file, past the cache.
func (s *Service) CanRead(ctx context.Context, bucket wire.FrameDBID, key objects.Key) bool {
	l := s.linkOf(bucket, key)
	if l == nil {
		return false
	}

	_, err := enter(ctx, l, func(ctx context.Context, t tree, _ *hang.Watch) (struct{}, error) {
		return struct{}{}, readFirstByte(ctx, t, l.nameOf(key))
	})
	return err == nil || err == io.EOF
}

func errNoLoan(url s3url.URL) error {
	return unavailable("the personal agent can read %s only for a program with AWS credentials, while that has a job on the URL", url)
}

// checkURL does not count the object by which S3's console marks an empty folder.
func checkURL(ctx context.Context, t *s3Tree) error {
	// The loan has just listed the prefix, which saves a round trip.
	if lent, isLent := t.reader.(s3client.Readers); isLent && len(lent[0].ProbedKey()) > len(t.prefix) {
		return nil
	}

	hasObjects := false
	err := t.reader.List(ctx, t.prefix, 2, func(o s3client.Object) bool {
		hasObjects = o.Key != t.prefix
		return !hasObjects
	})
	t.watch.Progress()

	if err != nil || hasObjects {
		return t.explain(ctx, err)
	}
	return explainEmptyURL(ctx, t)
}

// explainEmptyURL recognizes the URL of one object, and a pattern.
func explainEmptyURL(ctx context.Context, t *s3Tree) error {
	given := strings.TrimSuffix(t.origin, "/")
	if strings.ContainsAny(given, "*?") {
		return unavailable("%s has no objects, and a URL takes no pattern: give the prefix before it, and select with the option include", given)
	}

	if _, isObject, _ := t.reader.Stat(ctx, strings.TrimSuffix(t.prefix, "/")); isObject {
		parent, name := path.Split(given)
		return unavailable("%s is one object: give %s, and select %q with the option include", given, parent, name)
	}
	return unavailable("%s has no objects: check the prefix, in which letter case matters", t.origin)
}
