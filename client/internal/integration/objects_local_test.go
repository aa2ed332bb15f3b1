//go:build linux

package integration

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/httpapi/objectapi"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// localAgent has tokens, the bucket "corpus" and the persistent instance "archive".
type localAgent struct {
	*apitest.API
	t       *testing.T
	folder  string
	objects objectapi.Objects
}

func (a *localAgent) write(name, text string) string {
	path := filepath.Join(a.folder, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		a.t.Fatal(err)
	}
	return path
}

func (a *localAgent) put(id wire.FrameDBID, key objects.Key, data []byte) objects.Sum {
	a.t.Helper()
	info, err := a.objects.Store(id).Put(a.t.Context(), key, bytes.NewReader(data), objects.PutOptions{})
	if err != nil {
		a.t.Fatal(err)
	}
	return info.Sum
}

func TestLocalObject(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a := &localAgent{t: t, folder: t.TempDir()}
	a.API = apitest.StartWith(t, func(cfg *httpapi.Config) {
		wide, narrow := a.write("wide", "ada admin admin-0123456789\n"), a.write("narrow", "nina reader narrow-0123456789 sources=cam instances=corpus\n")
		tokens, err := web.OpenTokens(web.Policy{File: wide, NarrowFile: narrow}, cfg.Logger)
		if err != nil {
			t.Fatal(err)
		}
		cfg.Tokens, a.objects = tokens, cfg.Objects
	})

	database := mysqltest.Start(t)
	files := a.Bucket("corpus", database)
	a.Persistent("archive", database)
	c, data := a.Client(), testkit.Noise("a", 300_000)

	t.Run("keeps its version until it is closed", func(t *testing.T) {
		for _, id := range []wire.FrameDBID{"corpus", "archive"} {
			for _, want := range [][]byte{data, data[:10], nil} {
				sum := a.put(id, "videos/a b.mp4", want)
				o, err := c.LocalObject(t.Context(), id, "videos/a b.mp4", client.LocalOptions{IfMatch: []objects.Sum{sum}})
				if err != nil {
					t.Fatal(err)
				}
				a.put(id, "videos/a b.mp4", []byte("other"))

				own, _ := io.ReadAll(o.File)
				ofChild, err := exec.Command("cat", o.Path).Output()
				if !bytes.Equal(own, want) || !bytes.Equal(ofChild, want) || o.Info.Sum != sum || filepath.Base(o.Path) != "a_b.mp4" {
					t.Errorf("%s: got %d bytes, and %d with %v at %s, want %d", id, len(own), len(ofChild), err, o.Path, len(want))
				}

				o.Close()
				if _, err := os.Stat(filepath.Dir(o.Path)); err == nil {
					t.Errorf("%s remains after Close", o.Path)
				}

				_, err = c.LocalObject(t.Context(), id, "videos/a b.mp4", client.LocalOptions{IfMatch: []objects.Sum{sum}})
				if !errors.Is(err, wire.ErrPrecondition) {
					t.Errorf("%s: got %v for a former checksum, want ErrPrecondition", id, err)
				}
			}
		}
	})

	t.Run("gives a folder as a directory", func(t *testing.T) {
		want := map[string][]byte{"config.json": data[:2], "sub dir/weights [1].bin": data}
		for name, content := range want {
			a.put("corpus", objects.Key("llm/v1/"+name), content)
		}
		a.put("corpus", "llm/v1/", nil)
		a.put("corpus", "llm/v10/other", nil)

		for _, unguarded := range []bool{false, true} {
			f, err := c.LocalFolder(t.Context(), "corpus", "llm/v1/", client.LocalOptions{Unguarded: unguarded})
			if err != nil {
				t.Fatal(err)
			}
			for name, content := range want {
				if got, err := os.ReadFile(filepath.Join(f.Path, name)); !bytes.Equal(got, content) {
					t.Errorf("%s: got %d bytes and %v, want %d", name, len(got), err, len(content))
				}
			}
			if entries, err := os.ReadDir(f.Path); len(entries) != len(want) {
				t.Errorf("got %v and %v, want %d entries", entries, err, len(want))
			}

			f.Close()
			if _, err := os.Stat(f.Path); err == nil {
				t.Errorf("%s remains after Close", f.Path)
			}
		}

		for _, key := range []objects.Key{"odd/1/a", "odd/1/a/b", "odd/2//absolute", "odd/3/bytes/"} {
			a.put("corpus", key, data[:1])
		}
		for folder, want := range map[string]error{
			"odd/1/": wire.ErrConflict, "odd/2/": wire.ErrConflict, "odd/3/": wire.ErrConflict, "none/": wire.ErrNotFound, "llm": wire.ErrInvalidArgument,
		} {
			if _, err := c.LocalFolder(t.Context(), "corpus", folder, client.LocalOptions{}); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", folder, err, want)
			}
		}
	})

	t.Run("gives a folder with more small objects than one request brings", func(t *testing.T) {
		const count = 130
		for i := range count {
			a.put("corpus", objects.Key(fmt.Sprintf("many/%d/%d", i%3, i)), data[:i])
		}

		f, err := c.LocalFolder(t.Context(), "corpus", "many/", client.LocalOptions{})
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()

		for i := range count {
			if got, err := os.ReadFile(fmt.Sprintf("%s/%d/%d", f.Path, i%3, i)); err != nil || !bytes.Equal(got, data[:i]) {
				t.Errorf("got %d bytes and %v, want %d", len(got), err, i)
			}
		}
	})

	t.Run("has a path that changes neither the body nor the cache", func(t *testing.T) {
		for _, id := range []wire.FrameDBID{"corpus", "archive"} {
			a.put(id, "written", data)
			o, err := c.LocalObject(t.Context(), id, "written", client.LocalOptions{})
			if err != nil {
				t.Fatal(err)
			}
			defer o.Close()

			os.Chmod(o.Path, 0o600)
			os.WriteFile(o.Path, []byte("other"), 0o600)
			if got, err := io.ReadAll(o.File); !bytes.Equal(got, data) {
				t.Errorf("%s: got %d bytes and %v in the agent's file, want the object", id, len(got), err)
			}
		}
	})

	t.Run("is the body itself if unguarded, until a bit of that changes", func(t *testing.T) {
		a.put("corpus", "body", data)
		o, err := c.LocalObject(t.Context(), "corpus", "body", client.LocalOptions{NoFetch: true, Unguarded: true})
		if err != nil {
			t.Fatal(err)
		}
		defer o.Close()

		got, _ := os.Stat(o.Path)
		if body, err := os.Stat(files.PathOf(t, "body")); !os.SameFile(got, body) {
			t.Errorf("got another file than the body, and %v", err)
		}

		files.Damage(t, "body")
		if _, err := c.LocalObject(t.Context(), "corpus", "body", client.LocalOptions{}); !errors.Is(err, wire.ErrCorrupt) {
			t.Errorf("got %v, want ErrCorrupt", err)
		}
	})

	t.Run("is a temporary file if the cache cannot serve", func(t *testing.T) {
		a.put("archive", "copied", data)
		if _, err := c.LocalObject(t.Context(), "archive", "copied", client.LocalOptions{NoFetch: true}); !errors.Is(err, wire.ErrUnavailable) {
			t.Errorf("got %v with NoFetch, want ErrUnavailable", err)
		}

		os.RemoveAll(a.CacheDir)
		o, err := c.LocalObject(t.Context(), "archive", "copied", client.LocalOptions{})
		if err != nil {
			t.Fatal(err)
		}
		defer o.Close()

		if got, err := io.ReadAll(o.File); !bytes.Equal(got, data) {
			t.Errorf("got %d bytes and %v, want the object", len(got), err)
		}
	})

	t.Run("needs the right to get the key", func(t *testing.T) {
		narrow, err := client.New(client.Config{Addrs: []string{"unix://" + a.Socket}, TokenFile: a.write("token", "narrow-0123456789")})
		if err != nil {
			t.Fatal(err)
		}
		defer narrow.Close()

		for _, c := range []struct {
			id   wire.FrameDBID
			key  objects.Key
			want error
		}{
			{"corpus", "recordings/cam/2026-01-31/10/00-07.120.ts", nil},
			{"corpus", "recordings/vault/2026-01-31/10/00-07.120.ts", wire.ErrForbidden},
			{"archive", "a", wire.ErrForbidden},
		} {
			a.put(c.id, c.key, data)
			o, err := narrow.LocalObject(t.Context(), c.id, c.key, client.LocalOptions{NoFetch: true})
			if !errors.Is(err, c.want) {
				t.Errorf("%s/%s: got %v, want %v", c.id, c.key, err, c.want)
			}
			if err == nil {
				o.Close()
			}
		}
	})
}
