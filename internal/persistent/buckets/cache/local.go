package cache

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/objectcache"
)

// maxLookups limits how often Local follows an object that is replaced while it is opened.
const maxLookups = 8

var errNoRoomInCache = errors.New("the object does not fit into the cache")

// LocalRequest asks for an object as a file on this node. The caller has checked the right to read it.
type LocalRequest struct {
	ID wire.FrameDBID
	// Store has the objects of ID, which may be any kind of instance.
	Store *objects.Store
	Key   objects.Key
	// IfMatch, if not empty, requires that the object has one of these checksums.
	IfMatch []objects.Sum
	// Fetch also serves objects whose bytes are elsewhere, through the cache.
	Fetch bool
	// Patience limits the wait for a verification or a fetch. 0 means no limit.
	Patience time.Duration
	// Recipient gets no file through which it could gain the right to write.
	Recipient *Recipient

	// isAhead is true for a prefetch, which needs no file.
	isAhead bool
	// failed gets the reason why there is no file, and fetched the bytes that a fetch of this request reads, from
	// another goroutine. Both may be nil.
	failed  func(error)
	fetched io.Writer
}

// LocalObject is the answer to a LocalRequest.
type LocalObject struct {
	objects.Info
	// File is read-only and verified, and the caller closes it. If it is nil, the caller must get
	// the object, which also tells of damage or of an origin that fails.
	File *os.File
	// IsOriginal is true if File is the user's own, which a link shows. That is not verified.
	IsOriginal bool
	// Pending is true if the patience has ended. The work goes on if the caller soon asks again.
	Pending bool
}

// Local returns an object as a file.
//
// Errors: ErrPrecondition, and those of objects.Store.Stat.
func (s *Service) Local(ctx context.Context, req LocalRequest) (LocalObject, error) {
	var patience <-chan struct{}
	if req.Patience > 0 {
		timer, cancel := context.WithTimeout(context.Background(), req.Patience)
		defer cancel()
		patience = timer.Done()
	}

	held := s.holds.find(req.ID, req.Key, req.IfMatch...)
	req.Fetch = req.Fetch || held.isJoined()

	var failed objectcache.Key
	for lookups := 1; ; lookups++ {
		call := &localCall{Service: s, LocalRequest: req, patience: patience, held: held}
		if err := call.find(held.in(ctx)); err != nil {
			return LocalObject{}, err
		}
		if call.key == failed || lookups > maxLookups {
			return LocalObject{Info: call.info}, nil
		}

		file, err := call.open(ctx)
		if file != nil && !call.mayPass(file) {
			file.Close()
			file = nil
		}
		if err == nil || err == errPending {
			return LocalObject{Info: call.info, File: file, IsOriginal: call.isOriginal, Pending: err == errPending}, nil
		}

		if req.failed != nil {
			req.failed(err)
		}

		// The object may have been replaced or deleted meanwhile, which only its origin can tell.
		if held != nil && ctx.Err() == nil {
			held.isPrefetched.Store(false)
		}
		failed, held = call.key, nil
	}
}

// Prefetch prepares an object for a later call of Local: it fetches or verifies the file, and waits for that.
//
// Errors: those of Local.
func (s *Service) Prefetch(ctx context.Context, req LocalRequest) error {
	req.Fetch, req.isAhead = true, true

	object, err := s.Local(ctx, req)
	if object.File != nil {
		object.File.Close()
	}
	return err
}

// localCall is one call of Local.
type localCall struct {
	*Service
	LocalRequest
	patience <-chan struct{}
	held     *hold // nil unless a worker holds the object

	info objects.Info
	key  objectcache.Key
	dir  *folders.Dir // nil unless the bucket's files are on this node

	// These are for a linked file.
	linked     linkedCopy
	isOriginal bool

	// isSealed is true if the file is a small object in memory.
	isSealed bool
}

// find looks up the object's current version.
func (c *localCall) find(ctx context.Context) (err error) {
	if p, found := c.cfg.View().Persistent(c.ID); found && p.Layout().IsBucket() {
		var entry bodies.Entry
		err = c.cfg.Catalogs(ctx, c.ID, func(catalog bodies.Catalog) (err error) {
			entry, err = catalog.Find(ctx, c.Key)
			return err
		})
		c.info, c.key, c.dir = entry.Info, objectcache.Key{Scope: scopeOf(p), Name: entry.Name}, c.cfg.Folders.Dir(p)
		if c.info.Linked {
			c.linked = linkedCopyOf(ctx, p, c.info, entry.Changed)
			c.key = c.linked.bytes
		}
	} else {
		c.info, err = c.Store.Stat(ctx, c.Key)
		c.key = objectcache.Key{Scope: string(c.ID), Name: versionOf(c.info)}
	}

	if err != nil {
		return err
	}
	return objects.Condition{IfMatch: c.IfMatch}.Check(true, c.info.Sum)
}

// versionOf names the version of an object outside of a bucket. The checksum alone would not do:
// one tenant could forge it, and so choose the bytes that another reads under a different key.
func versionOf(info objects.Info) bodies.Name {
	digest := sha256.Sum256(fmt.Appendf(nil, "%q %d %s %d", info.Key, info.Size, info.Sum, info.Modified.UnixMilli()))
	return bodies.Name(digest[:])
}

func (c *localCall) open(ctx context.Context) (*os.File, error) {
	switch {
	case c.info.Linked:
		return c.openLinked(ctx)
	case c.dir == nil && !c.Fetch:
		return nil, nil
	case c.info.Size <= bodies.MaxInline:
		return c.openSmall(ctx)
	case c.dir != nil:
		return c.openBody(ctx)
	}

	file, err := c.openCached(ctx)
	if file != nil {
		c.cfg.Cache.CountHit()
	}
	if file != nil || (err != nil && err != errWrongFile) {
		return file, err
	}

	if err := c.fetches.do(ctx, c.patience, c.key, c.fetch); err != nil || c.leavesVerification() {
		return nil, err
	}
	return c.openCached(ctx)
}

// leavesVerification reports whether a prefetch ends with its fetch. The verification of a small file that has
// just been written is not remembered, so the worker's read would repeat it.
func (c *localCall) leavesVerification() bool {
	return c.isAhead && c.held != nil && c.info.Size < worthATick
}

// mayPass reports whether the recipient may have the result of open. The agent's own files are read-only,
// unless their disk or a copy has lost the modes. An original has been checked, and a small object is sealed.
func (c *localCall) mayPass(file *os.File) bool {
	return c.isOriginal || c.isSealed || c.Recipient.mayHave(file)
}

// copyTo reads the version that was found, as any get does.
func (c *localCall) copyTo(ctx context.Context, w io.Writer) error {
	r, err := c.Store.Get(c.held.in(ctx), c.Key, objects.GetOptions{IfMatch: []objects.Sum{c.info.Sum}})
	if err != nil {
		return err
	}
	defer r.Close()

	_, err = r.WriteTo(w)
	return err
}

// fetchTo is like copyTo, for a fetch into the cache.
func (c *localCall) fetchTo(ctx context.Context, w io.Writer) error {
	if c.fetched != nil {
		w = io.MultiWriter(w, c.fetched)
	}
	return c.copyTo(ctx, w)
}

func (c *localCall) openSmall(ctx context.Context) (*os.File, error) {
	c.isSealed = true
	return memoryFile(func(w io.Writer) error { return c.copyTo(ctx, w) })
}

func (c *localCall) openBody(ctx context.Context) (*os.File, error) {
	// A get that meets the damage records it.
	markDamage := func(ctx context.Context) { c.copyTo(ctx, io.Discard) }

	file, err := c.dir.File(c.key.Name, c.info.Size)
	if errors.Is(err, wire.ErrCorrupt) && !c.dir.IsMember() { // a member's program gets the object from another one
		markDamage(ctx)
	}
	if err != nil {
		return nil, err
	}

	c.dir.MakeReachable(c.key.Name)
	return c.verifiedOrClosed(ctx, file, markDamage)
}

// openCached returns neither a file nor an error if the cache lacks the object.
func (c *localCall) openCached(ctx context.Context) (*os.File, error) {
	file := c.cfg.Cache.Open(c.key, c.info.Size)
	if file == nil {
		return nil, nil
	}

	return c.verifiedOrClosed(ctx, file, func(context.Context) { c.cfg.Cache.DropDamaged(c.key) })
}

func (c *localCall) verifiedOrClosed(ctx context.Context, file *os.File, damaged func(context.Context)) (*os.File, error) {
	if err := c.verify(ctx, c.patience, file, c.info.Sum, damaged); err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

func (c *localCall) fetch(ctx context.Context) error {
	cache := c.cfg.Cache
	if file := cache.Open(c.key, c.info.Size); file != nil { // from a flight that has just ended
		return file.Close()
	}

	fill := cache.Begin(c.key, c.info.Size)
	if fill == nil {
		return errNoRoomInCache
	}
	defer fill.Abandon()

	cache.CountFetch()
	if err := c.fetchTo(ctx, fill); err != nil {
		return err
	}

	fill.Commit()
	return nil
}
