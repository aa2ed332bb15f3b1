package links_test

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/links"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
)

func TestFingerprintRecognizesASharedDirectory(t *testing.T) {
	t.Parallel()
	o := linktest.NewOrigin(t)
	o.WriteAll(map[string]string{"nas/a": "one", "other/b": "two", "other/c/d": "three"})

	origins, err := links.NewOrigins(links.OriginsConfig{Directories: []string{o.Path}})
	must(t, err)
	service := links.New(links.Config{Node: "n1", View: storetest.New().View, Origins: origins})

	take := func(name string) links.Fingerprint {
		f, err := service.Fingerprint(t.Context(), wire.LinkSpec{Folder: "a/", Origin: o.Join(name)}, false)
		must(t, err)
		return f
	}
	elsewhere := func(name string, isRemote bool) links.Fingerprint {
		return links.Fingerprint{Local: "another machine", IsRemote: isRemote, Samples: take(name).Samples}
	}

	first := take("nas")
	first.IsRemote = false
	o.Write("nas/new", "added between the two fingerprints")

	for name, c := range map[string]struct {
		second links.Fingerprint
		want   bool
	}{
		"a mount of it":        {elsewhere("nas", true), true},
		"a mount of another":   {elsewhere("other", true), false},
		"a clone of its disk":  {elsewhere("nas", false), false},
		"a node that lacks it": {links.Fingerprint{}, false},
	} {
		if got := first.Matches(c.second); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
