package links_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/buckets/cache"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestReadAheadOnANetworkMount(t *testing.T) {
	testkit.Slow(t)
	runCases(t, map[string]func(*fixture){
		"passes the descriptor that it has read": readAheadPassesItsDescriptor,
		"passes no file that has changed":        readAheadComparesTheStamp,
		"passes no file that has lost its name":  readAheadComparesTheInode,
	})
}

var aheadText = strings.Repeat("a", 200<<10)

// readAhead links a file, holds it as a worker does, and prefetches it.
func (fx *fixture) readAhead() (req cache.LocalRequest, release func()) {
	fx.Buckets.Links().TakeMountsForRemote()
	fx.origin.WriteTwins(map[string]string{"a": aheadText, "twin": strings.ToUpper(aheadText)})
	fx.link()
	if !fx.Buckets.Links().IsDistant("corpus", "photos/a") {
		fx.t.Error("got a near file, want a distant one")
	}

	info, err := fx.store.Stat(fx.t.Context(), "photos/a")
	must(fx.t, err)
	release = fx.Buckets.Cache().Hold(cache.Version{ID: "corpus", Key: info.Key, Sum: info.Sum, Size: info.Size}, true)

	req = cache.LocalRequest{ID: "corpus", Store: fx.store, Key: info.Key, IfMatch: []objects.Sum{info.Sum}}
	must(fx.t, fx.Buckets.Cache().Prefetch(fx.t.Context(), req))
	return req, release
}

// descriptors counts how often this process has the file open.
func (fx *fixture) descriptors() (count int) {
	all, _ := filepath.Glob("/proc/self/fd/*")
	for _, descriptor := range all {
		if target, _ := os.Readlink(descriptor); target == fx.origin.Join("a") {
			count++
		}
	}
	return count
}

func readAheadPassesItsDescriptor(fx *fixture) {
	req, release := fx.readAhead()
	defer release()
	if got := fx.descriptors(); got != 1 {
		fx.t.Errorf("got %d descriptors after the prefetch, want 1", got)
	}

	// The second reader gets its own, which stands at the start too.
	for range 2 {
		found, err := fx.Buckets.Cache().Local(fx.t.Context(), req)
		must(fx.t, err)

		data, err := io.ReadAll(found.File)
		if got := fx.descriptors(); got != 1 || !found.IsOriginal || string(data) != aheadText {
			fx.t.Errorf("got %d descriptors, %d bytes and %v; want one with the whole original", got, len(data), err)
		}
		found.File.Close()
	}
}

func readAheadComparesTheInode(fx *fixture) {
	req, release := fx.readAhead()
	defer release()
	fx.origin.Swap("a", "twin")

	found, err := fx.Buckets.Cache().Local(fx.t.Context(), req)
	must(fx.t, err)
	defer found.File.Close()

	if data, err := io.ReadAll(found.File); string(data) != strings.ToUpper(aheadText) {
		fx.t.Errorf("got %.10q and %v, want the file that has the name now", data, err)
	}
}

func readAheadComparesTheStamp(fx *fixture) {
	req, release := fx.readAhead()
	fx.origin.Write("a", strings.ToUpper(aheadText))

	_, err := fx.Buckets.Cache().Local(fx.t.Context(), req)
	wantError(fx.t, err, wire.ErrPrecondition, "")

	release()
	testkit.Eventually(fx.t, func() error {
		if fx.descriptors() > 0 {
			return errors.New("the file is still open")
		}
		return nil
	})
}
