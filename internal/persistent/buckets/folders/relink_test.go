package folders_test

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

// relinking is a bucket with the object "a", whose links a test can step into.
type relinking struct {
	recorded
	linker *hookedLinker
	first  bodies.Entry
}

// hookedLinker calls after behind each link, and returns its error. after may be nil.
type hookedLinker struct {
	bodies.Linker
	after func() error
}

func (h *hookedLinker) install(b *bodies.Bucket) { h.Linker, b.Linker = b.Linker, h }

func (h *hookedLinker) Link(ctx context.Context, from, to bodies.Name) error {
	if err := h.Linker.Link(ctx, from, to); err != nil || h.after == nil {
		return err
	}
	return h.after()
}

func TestRelinkChangesOnlyTheMetadata(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	server := buckettest.StartDatabase(t)

	for name, test := range map[string]func(relinking){
		"the file stays":            testRelinkKeepsTheFile,
		"damage is not hidden":      testRelinkFindsDamage,
		"a failure changes nothing": testFailedRelinkChangesNothing,
		"a newer put stays":         testRelinkYieldsToAPut,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := relinking{linker: &hookedLinker{}}
			b := buckettest.New(t, server, r.linker.install, buckettest.LimitTo(buckettest.BodySize+1)) // it has no room for a copy
			r.recorded = recorded{checked: checked{T: t, Bucket: b}, server: server}

			r.put(buckettest.BodySize, "a")
			r.first = r.entries()[0]
			test(r)
		})
	}
}

func (r relinking) relink(opts objects.PutOptions) (objects.Info, error) {
	return r.Catalog.Relink(r.Context(), r.first, opts, func(int64) {})
}

func (r relinking) file() os.FileInfo {
	r.Helper()
	info, err := os.Stat(r.PathOf(r, "a"))
	r.must(err)
	return info
}

// wantOneBody checks what is left after a sweep.
func (r relinking) wantOneBody(size int64) {
	r.Helper()
	buckettest.SweepAsOwner(r, r.Bucket)

	buckettest.WantBodies(r, r.Bucket, 1)
	r.wantRecords("a")
	buckettest.WantNoise(r, r.Store, "a", size)
	if report := r.check(); report.Err() != nil || report.Correction != 0 || report.Strays != 0 {
		r.Errorf("got %+v, want nothing to correct", report)
	}
}

func testRelinkKeepsTheFile(r relinking) {
	before := r.file()
	info, err := r.relink(objects.PutOptions{ContentType: "video/mp4", User: map[string]string{"site": "gate"}})
	r.must(err)

	if info.Sum != r.first.Sum || info.Size != buckettest.BodySize || info.ContentType != "video/mp4" || info.User["site"] != "gate" {
		r.Errorf("got %+v, want the same bytes with the new metadata", info)
	}
	if !os.SameFile(before, r.file()) || r.NameOf(r, "a") == r.first.Name {
		r.Error("got another file or the same version, want the same file under a new name")
	}
	r.wantOneBody(buckettest.BodySize)

	r.writeRecords(0)
	rebuilt, _ := r.rebuild()
	rebuilt.wantEntries(r.entries())
}

func testRelinkFindsDamage(r relinking) {
	r.Damage(r, "a")

	_, err := r.relink(objects.PutOptions{})
	buckettest.WantErrorCode(r, "a damaged body", err, wire.CodeCorrupt)
	if got := r.entries()[0]; got.Name != r.first.Name || !got.Damaged {
		r.Errorf("got %+v, want the first version, marked as damaged", got)
	}
}

func testFailedRelinkChangesNothing(r relinking) {
	_, err := r.relink(objects.PutOptions{Condition: objects.Condition{IfAbsent: true}})
	buckettest.WantErrorCode(r, "a condition that fails", err, wire.CodePrecondition)
	_, err = r.relink(objects.PutOptions{ContentType: "a\x01b"})
	buckettest.WantErrorCode(r, "an invalid type", err, wire.CodeInvalidArgument)

	r.linker.after = func() error { return errors.New("the answer is lost") }
	if _, err := r.relink(objects.PutOptions{}); !errors.Is(err, bodies.ErrNotRelinked) {
		r.Errorf("got %v, want ErrNotRelinked", err)
	}

	r.wantEntries([]bodies.Entry{r.first})
	r.wantOneBody(buckettest.BodySize)
}

func testRelinkYieldsToAPut(r relinking) {
	r.linker.after = func() error { return buckettest.PutNoise(r.Context(), r.Store, "a", buckettest.BodySize-1) }

	for _, when := range []string{"before the commit", "before the verification"} {
		if _, err := r.relink(objects.PutOptions{}); !errors.Is(err, bodies.ErrNotRelinked) {
			r.Errorf("a put %s: got %v, want ErrNotRelinked", when, err)
		}
	}
	r.wantOneBody(buckettest.BodySize - 1)
}
