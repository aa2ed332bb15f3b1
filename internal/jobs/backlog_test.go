package jobs_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestBacklog(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"has the new and changed files of a link": backlogScansLinks,
		"is unknown while the mount is missing":   backlogNeedsTheMount,
		"hides other cameras from a narrow token": backlogKeepsScopesApart,
	})
}

// backlog asks a new Service, which has no count yet.
func (fx *fixture) backlog() (jobs.Backlog, error) {
	return fx.backlogWithin(fx.serviceWithLinks(), jobs.Scope{})
}

func (fx *fixture) serviceWithLinks() *jobs.Service {
	cfg := fx.serviceConfig(func(string) {})
	cfg.Links = fx.Buckets.Links()
	return fx.newService(cfg)
}

func (fx *fixture) backlogWithin(s *jobs.Service, scope jobs.Scope) (backlog jobs.Backlog, err error) {
	testkit.Eventually(fx.t, func() error {
		backlog, err = s.Backlog(fx.t.Context(), jobs.ID{Bucket: "corpus", Name: "upper"}, scope)
		if strings.Contains(fmt.Sprint(err), "is being counted") {
			return err
		}
		return nil
	})
	return backlog, err
}

func backlogScansLinks(fx *fixture) {
	origin := fx.linkDocs("a", "b")
	origin.WriteTwins(map[string]string{"x": "x", "y": "y"})
	fx.connect("corpus/upper", docs).finish(4, 0, "docs/a", "docs/b", "docs/x", "docs/y")
	fx.awaitNoWorkers("corpus/upper")

	origin.WriteAll(map[string]string{"a": "a", "b": "z", "new": "new"}) // a has the same bytes
	origin.Swap("x", "y")
	if got, err := fx.backlog(); err != nil || got.Left != 4 || got.Done != 1 {
		fx.t.Errorf("got %+v and %v, want 4 left and 1 done", got, err)
	}

	fx.connect("corpus/upper", docs).finish(5, 0, "docs/b", "docs/new", "docs/x", "docs/y")
	if got, err := fx.backlog(); err != nil || got.Left != 0 || got.Done != 5 {
		fx.t.Errorf("got %+v and %v, want 5 done", got, err)
	}
}

func backlogNeedsTheMount(fx *fixture) {
	origin := fx.linkDocs("a")
	fx.connect("corpus/upper", docs).finish(1, 0, "docs/a")

	origin.Unmount()
	if got, err := fx.backlog(); !errors.Is(err, wire.ErrUnavailable) {
		fx.t.Errorf("got %+v and %v, want ErrUnavailable", got, err)
	}
}

func backlogKeepsScopesApart(fx *fixture) {
	start := time.Now().Add(-time.Hour).Truncate(time.Second)
	keys := slices.Concat(fx.putSegments("gate", start, 1), fx.putSegments("vault", start, 2))
	fx.connect("corpus/upper", onRecordings(wire.JobSelection{})).finish(3, 0, keys...)

	s := fx.serviceWithLinks()
	if got, err := fx.backlogWithin(s, jobs.Scope{}); err != nil || got.Done != 3 {
		fx.t.Errorf("got %+v and %v, want 3 done", got, err)
	}
	if got, err := fx.backlogWithin(s, jobs.Scope{Narrow: true, Sources: []string{"gate"}}); err != nil || got.Done != 1 {
		fx.t.Errorf("got %+v and %v for the camera gate, want 1 done", got, err)
	}
}
