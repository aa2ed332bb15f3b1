package links_test

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/links"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
)

func TestOriginsBoundWhatALinkShows(t *testing.T) {
	o := linktest.NewOrigin(t)
	o.WriteAll(map[string]string{
		"nas/photos/a": "", "nas/agent/raft/log": "", "nas/keys/token": "", "nas/real/key": "", "nas/file": "", "nas2/a": "", "home/a": "", "disk/a/b": "",
	})
	o.Symlink("nas/out", "../home")
	o.Symlink("nas/in", "photos")
	o.Symlink("nas/data", "agent")
	o.Symlink("key", "nas/real/key")
	o.Symlink("mount", "disk")

	for _, c := range []struct {
		origin           string
		isDev, isGranted bool
		refusal          string
	}{
		{origin: "nas/photos"},
		{origin: "nas/in"},
		{origin: "mount/a"},
		{origin: "home", isDev: true, isGranted: true},
		{origin: "home", refusal: "setting origins"},
		{origin: "home", isGranted: true, refusal: "setting origins"},
		{origin: "home", isDev: true, refusal: "as root or as the agent's user"},
		{origin: "home/missing", refusal: "is not below an origin"},
		{origin: "nas2", refusal: "is not below an origin"},
		{origin: "nas/out", refusal: "leads to"},
		{origin: "nas/missing", refusal: "does not exist"},
		{origin: "nas/file", refusal: "is not a directory"},
		{origin: "nas", refusal: "cannot be linked"},
		{origin: "nas/agent/raft", refusal: "cannot be linked"},
		{origin: "nas/data", refusal: "cannot be linked"},
		{origin: "nas/keys", refusal: "cannot be linked"},
		{origin: "nas/real", isDev: true, isGranted: true, refusal: "cannot be linked"},
		{origin: "/proc/self", isDev: true, isGranted: true, refusal: "cannot be linked"},
		{origin: "/", isDev: true, isGranted: true, refusal: "cannot be linked"},
		{origin: "lake:raw/", refusal: `no origin "lake"`},
	} {
		origins, err := links.NewOrigins(links.OriginsConfig{
			Directories: []string{o.Join("nas"), o.Join("mount")}, Dev: c.isDev,
			Reserved: []string{"", o.Join("nas/agent"), o.Join("nas/keys/token"), o.Join("key")},
		})
		must(t, err)

		spec := wire.LinkSpec{Folder: "photos/", Origin: c.origin}
		if !strings.HasPrefix(c.origin, "/") && !strings.Contains(c.origin, ":") {
			spec.Origin = o.Join(c.origin)
		}

		err = links.New(links.Config{Node: "n1", View: storetest.New().View, Origins: origins}).Check(t.Context(), spec, c.isGranted)
		isRefused := err != nil && wire.AsError(err).Field == "origin" && strings.Contains(err.Error(), c.refusal)
		if (c.refusal == "" && err != nil) || (c.refusal != "" && !isRefused) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestOriginsKnowTheAgentsFilesUnderOtherNames(t *testing.T) {
	o := linktest.NewOrigin(t)
	o.WriteAll(map[string]string{"data/raft/log": "", "secret/..1/key": "", "nas/photos/a": ""})
	o.Symlink("secret/..data", "..1")
	o.Symlink("secret/key", "..data/key")

	origins, err := links.NewOrigins(links.OriginsConfig{Directories: []string{o.Path}, Reserved: []string{o.Join("data"), o.Join("secret/key")}})
	must(t, err)
	service := links.New(links.Config{Node: "n1", View: storetest.New().View, Origins: origins})

	// A renamed directory looks like a second mount of it. Kubernetes renews a secret in a new directory.
	o.Rename("data", "nas/second")
	o.Write("secret/..2/key", "")
	o.Remove("secret/..data")
	o.Symlink("secret/..data", "..2")

	check := func(name string) error {
		return service.Check(t.Context(), wire.LinkSpec{Folder: "photos/", Origin: o.Join(name)}, false)
	}
	must(t, check("nas/photos"))
	for _, name := range []string{"nas/second", "nas/second/raft", "secret/..data"} {
		if err := check(name); err == nil || !strings.Contains(err.Error(), "cannot be linked") {
			t.Errorf("%s: got %v, want a refusal", name, err)
		}
	}
}
