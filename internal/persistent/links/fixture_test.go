package links_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fixture is an API with the bucket corpus, and an origin for its folder photos/.
type fixture struct {
	*apitest.API
	t      *testing.T
	config httpapi.Config
	client *client.Client
	store  *objects.Store
	origin *linktest.Origin
}

// runCases gives each case a fixture. They share a database server.
func runCases(t *testing.T, cases map[string]func(*fixture)) {
	t.Parallel()
	database := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0")

	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fx := &fixture{t: t, origin: linktest.NewOrigin(t)}
			fx.API = apitest.StartWith(t, func(cfg *httpapi.Config) { fx.config = *cfg })
			fx.Bucket("corpus", database)
			fx.client, fx.store = fx.Client(), fx.config.Objects.Store("corpus")
			test(fx)
		})
	}
}

// write creates files whose text is their name.
func (fx *fixture) write(names ...string) {
	texts := map[string]string{}
	for _, name := range names {
		texts[name] = name
	}
	fx.origin.WriteAll(texts)
}

func (fx *fixture) tryLink(spec wire.LinkSpec) error {
	_, err := fx.client.CreateLink(fx.t.Context(), "corpus", spec, 0)
	return err
}

// link links the origin as photos/, and scans it.
func (fx *fixture) link(exclude ...string) wire.LinkScan {
	fx.t.Helper()
	must(fx.t, fx.tryLink(wire.LinkSpec{Folder: "photos", Origin: fx.origin.Path, Exclude: exclude}))
	return fx.scan("photos/")
}

func (fx *fixture) scan(folder string) wire.LinkScan {
	fx.t.Helper()
	statuses, err := fx.client.ScanLinks(fx.t.Context(), "corpus", wire.ScanLinks{Folder: folder}, nil)
	must(fx.t, err)
	return *statuses[0].Scan
}

func (fx *fixture) status() wire.LinkStatus {
	fx.t.Helper()
	statuses, err := fx.Buckets.Links().Statuses(fx.t.Context(), "corpus", "photos/")
	must(fx.t, err)
	return statuses[0]
}

// list returns the keys and folders of all pages.
func (fx *fixture) list(opts objects.ListOptions) (names []string) {
	fx.t.Helper()
	for {
		page, err := fx.store.ListSorted(fx.t.Context(), opts)
		must(fx.t, err)

		found := page.Folders
		for _, o := range page.Objects {
			found = append(found, string(o.Key))
		}
		names = append(names, slices.Sorted(slices.Values(found))...)

		if opts.Cursor = page.Next; page.Next == "" {
			return names
		}
	}
}

// wantFiles compares the listing of photos/ with names below it.
func (fx *fixture) wantFiles(want ...string) {
	fx.t.Helper()
	var got []string
	for _, key := range fx.list(objects.ListOptions{Prefix: "photos/"}) {
		got = append(got, strings.TrimPrefix(key, "photos/"))
	}

	if !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		fx.t.Errorf("got the files %q, want %q", got, want)
	}
}

func (fx *fixture) read(name string) (string, error) {
	data, _, err := fx.store.ReadAll(fx.t.Context(), objects.Key("photos/"+name), 1<<30)
	return string(data), err
}

func (fx *fixture) wantText(name, want string) {
	fx.t.Helper()
	if got, err := fx.read(name); got != want || err != nil {
		fx.t.Errorf("%q: got %.40q and %v, want %.40q", name, got, err, want)
	}
}

func (fx *fixture) wantReadError(name string, want error) {
	fx.t.Helper()
	_, err := fx.read(name)
	wantError(fx.t, err, want, "")
}

func wantError(t *testing.T, got, want error, words string) {
	t.Helper()
	if !errors.Is(got, want) || !strings.Contains(got.Error(), words) {
		t.Errorf("got %v, want %v with %q", got, want, words)
	}
}

func wantCounts(t *testing.T, got wire.LinkScan, files, added, changed, gone int64) {
	t.Helper()
	if got.Files != files || got.Added != added || got.Changed != changed || got.Gone != gone {
		t.Errorf("got %+v, want %d files, %d added, %d changed and %d gone", got, files, added, changed, gone)
	}
}

func wantLeftOut(t *testing.T, scan wire.LinkScan, want map[wire.LeftOutReason][]string) {
	t.Helper()
	got := map[wire.LeftOutReason][]string{}
	for _, left := range scan.LeftOut {
		got[left.Reason] = left.Examples
		if left.Count != int64(len(left.Examples)) {
			t.Errorf("got %+v, want a count for each example", left)
		}
	}

	if !maps.EqualFunc(got, want, slices.Equal) {
		t.Errorf("got %q as left out, want %q", got, want)
	}
}
