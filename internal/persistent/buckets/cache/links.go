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
	"github.com/framedb/framedb/internal/lib/caller"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/objectcache"
)

// cachedPatience is how long a get waits for the verification of a cached copy, before it asks the origin.
const cachedPatience = time.Second

// linkedCopy names the two entries that the cache has for a linked file. A stamp verifies nothing, so
// the second holds the true checksum of the first.
type linkedCopy struct{ bytes, sum objectcache.Key }

// linkedCopyOf also takes the file's ctime, because another file may get its name and its stamp. A copy that was
// fetched with a program's credentials serves only that program.
func linkedCopyOf(ctx context.Context, p *wire.PersistentInstance, info objects.Info, changed int64) linkedCopy {
	name := fmt.Appendf(nil, "%q %s %d", info.Key, info.Sum, changed)
	if program := caller.Of(ctx); program != "" {
		name = fmt.Appendf(name, " %s", program)
	}

	digest := sha256.Sum256(name)
	half := len(digest) / 2

	return linkedCopy{
		bytes: objectcache.Key{Scope: scopeOf(p), Name: bodies.Name(digest[:half])},
		sum:   objectcache.Key{Scope: scopeOf(p), Name: bodies.Name(digest[half:])},
	}
}

// PassedContent returns the true checksum of a linked object in S3, if its bytes have passed through this agent: into
// the cache, or to the worker that holds it. Otherwise it returns zero. It sends no request.
func (s *Service) PassedContent(ctx context.Context, v Version) (content objects.Sum) {
	if h := s.holds.find(v.ID, v.Key, v.Sum); h != nil {
		content = h.linked.Content()
	}

	if p, found := s.cfg.View().Persistent(v.ID); found && content == (objects.Sum{}) {
		content, _ = s.sumOfCopy(linkedCopyOf(ctx, p, objects.Info{Key: v.Key, Sum: v.Sum}, 0))
	}
	return content
}

func (s *Service) sumOfCopy(c linkedCopy) (sum objects.Sum, found bool) {
	stored := s.cfg.Cache.Open(c.sum, int64(len(sum)))
	if stored == nil {
		return sum, false
	}
	defer stored.Close()

	if _, err := io.ReadFull(stored, sum[:]); err != nil {
		return objects.Sum{}, false
	}
	return sum, true
}

// openCopy returns neither a file nor an error if the cache lacks the copy, or its checksum.
func (s *Service) openCopy(ctx context.Context, patience <-chan struct{}, c linkedCopy, size int64) (*os.File, error) {
	sum, found := s.sumOfCopy(c)
	if !found {
		return nil, nil
	}

	file := s.cfg.Cache.Open(c.bytes, size)
	if file == nil {
		return nil, nil
	}

	if err := s.verify(ctx, patience, file, sum, func(context.Context) { s.cfg.Cache.DropDamaged(c.bytes) }); err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

// CachedLinked implements links.Config.Cached.
func (s *Service) CachedLinked(ctx context.Context, id wire.FrameDBID, info objects.Info, changed int64) *os.File {
	p, found := s.cfg.View().Persistent(id)
	if !found {
		return nil
	}

	limit := cachedPatience
	if s.holds.find(id, info.Key, info.Sum) != nil { // the copy was made for this reader
		limit = joinPatience
	}

	patience, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	file, _ := s.openCopy(ctx, patience.Done(), linkedCopyOf(ctx, p, info, changed), info.Size)
	if file != nil {
		s.cfg.Cache.CountHit()
	}
	return file
}

// openLinked returns the original if this node has it and the recipient may have it, and otherwise a copy.
func (c *localCall) openLinked(ctx context.Context) (*os.File, error) {
	if c.held.awaitsPrefetch() && c.cfg.Links.IsMounted(c.ID, c.Key) {
		err := c.fetches.do(ctx, c.patience, c.held, c.readAhead)
		if err == errPending || (err == nil && c.isAhead) {
			return nil, err
		}
	}

	if original := c.cfg.Links.Original(c.held.in(ctx), c.ID, c.info, c.Recipient.mayHave); original != nil {
		c.isOriginal = true
		return original, nil
	}

	switch {
	case !c.Fetch:
		return nil, nil
	case c.info.Size <= bodies.MaxInline && !c.held.awaitsPrefetch():
		return c.openSmall(ctx)
	}

	file, err := c.openCopy(ctx, c.patience, c.linked, c.info.Size)
	if file != nil {
		c.cfg.Cache.CountHit()
	}
	if file != nil || (err != nil && err != errWrongFile) {
		return file, err
	}

	program := caller.Of(ctx)
	fetch := func(flight context.Context) error { return c.fetchLinked(caller.With(flight, program)) }
	if err := c.fetches.do(ctx, c.patience, c.key, fetch); err != nil || c.leavesVerification() {
		return nil, err
	}
	return c.openCopy(ctx, c.patience, c.linked, c.info.Size)
}

func (c *localCall) readAhead(ctx context.Context) error {
	if !c.cfg.Links.ReadAhead(ctx, c.ID, c.info, c.held.linked) {
		return errors.New("this node's mount does not give the file")
	}
	return nil
}

// hasCopy does not verify it.
func (c *localCall) hasCopy() bool {
	sum, bytes := c.cfg.Cache.Open(c.linked.sum, int64(len(objects.Sum{}))), c.cfg.Cache.Open(c.linked.bytes, c.info.Size)
	defer sum.Close()
	defer bytes.Close()

	return sum != nil && bytes != nil
}

func (c *localCall) fetchLinked(ctx context.Context) error {
	if c.hasCopy() { // from a flight that has just ended
		return nil
	}

	cache := c.cfg.Cache
	summer := objects.NewSummer()

	bytes, sum := cache.Begin(c.linked.bytes, c.info.Size), cache.Begin(c.linked.sum, int64(len(objects.Sum{})))
	for _, fill := range []*objectcache.Fill{bytes, sum} {
		if fill != nil {
			defer fill.Abandon()
		}
	}
	if bytes == nil || sum == nil {
		return errNoRoomInCache
	}

	cache.CountFetch()
	if err := c.fetchTo(ctx, io.MultiWriter(bytes, summer)); err != nil {
		return err
	}

	checksum := summer.Sum()
	if _, err := sum.Write(checksum[:]); err != nil {
		return err
	}
	bytes.Commit()
	sum.Commit()
	return nil
}
