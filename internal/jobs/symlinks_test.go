package jobs_test

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
)

func TestJobNoticesAnotherTargetOfASymlink(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"within the origin":    func(fx *fixture) { retargetedFileIsCompared(fx, false, "%s/f", "docs/link") },
		"that is followed":     func(fx *fixture) { retargetedFileIsCompared(fx, true, "%s/f", "docs/link") },
		"to a directory":       func(fx *fixture) { retargetedFileIsCompared(fx, true, "%s", "docs/link/f") },
		"without any checksum": retargetedFileWithoutChecksum,
	})
}

// linkHardTwins links a/f and b/f, which are two names of one file. So they surely have one ctime.
func (fx *fixture) linkHardTwins(text string, follows bool) (*linktest.Origin, jobwire.Hello) {
	origin := linktest.NewOrigin(fx.t)
	origin.WriteAll(map[string]string{"a/f": text, "b/.keep": ""})
	origin.Change(func() error { return os.Link(origin.Join("a/f"), origin.Join("b/f")) })

	var followed []string
	if follows {
		followed = []string{origin.Path}
	}
	fx.call(http.MethodPost, "/v1/buckets/corpus/links", fmt.Sprintf(`{"folder": "docs/", "origin": %q, "follow_symlinks": %q}`, origin.Path, followed))
	return origin, jobwire.Hello{Folder: "docs/", JobSelection: wire.JobSelection{Exclude: []string{"a", "b"}}}
}

func retargetedFileIsCompared(fx *fixture, follows bool, target, key string) {
	origin, hello := fx.linkHardTwins("text", follows)
	origin.Symlink("link", fmt.Sprintf(target, "a"))
	fx.connect("corpus/upper", hello).finish(1, 0, key)
	fx.connect("corpus/upper", hello).finish(1, 0)

	origin.Remove("link")
	origin.Symlink("link", fmt.Sprintf(target, "b"))
	fx.connect("corpus/upper", hello).finishWith(wire.JobProgress{Done: 1, Reused: 1})
}

func retargetedFileWithoutChecksum(fx *fixture) {
	origin, hello := fx.linkHardTwins(strings.Repeat("x", 1<<20+1), false)
	origin.Symlink("link", "a/f")

	w := fx.connect("corpus/upper", hello)
	w.Answer(w.await(jobwire.OpItem).ID, "done") // a call without a start takes no time
	w.finish(1, 0)

	fx.connect("corpus/upper", hello).finish(1, 0)

	origin.Remove("link")
	origin.Symlink("link", "b/f")
	fx.connect("corpus/upper", hello).finish(1, 0, "docs/link")
}
