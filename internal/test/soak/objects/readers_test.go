package objects

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/transfer/backup"
	"github.com/framedb/framedb/internal/transfer/objecttar"
	"github.com/framedb/framedb/internal/transfer/reststore"
)

// reader asks for one kind of answer, and checks it against the history.
type reader struct {
	name  string
	check func(context.Context) error
}

// readers returns the readers of one round.
func (m *model) readers(t *testing.T) []reader {
	web := &http.Client{Transport: &http.Transport{}}
	t.Cleanup(web.CloseIdleConnections)
	viaAgent := objects.New(reststore.New(reststore.Config{Base: m.api.URL, HTTP: web, ID: m.id}))

	sameSize := func(a, b state) bool { return a.exists == b.exists && a.size == b.size }
	readers := []reader{
		{"list", m.exactly(listAll(m.store.List, 0))},
		{"list in short pages", m.exactly(listAll(viaAgent.List, 25))},
		{"sorted list", m.exactly(listAll(m.store.ListSorted, 0))},
		{"S3's list", m.comparing(sameSize, m.listByS3(web))},
		{"stat", m.exactly(m.statAll)},
		{"get many", m.exactly(m.getMany(viaAgent))},
		{"tar", m.exactly(m.readTar(web))},
		{"backup", m.exactly(m.backUp(t))},
	}
	if !m.isBucket {
		return readers
	}

	agent := m.api.Client()
	return append(readers,
		reader{"size", m.checkSize},
		reader{"check", m.checkBucket(agent, (*client.Client).CheckBucket)},
		reader{"quick check", m.checkBucket(agent, (*client.Client).CheckBucketQuickly)})
}

// question adds what it learns to an answer.
type question func(context.Context, answer) error

func (m *model) exactly(ask question) func(context.Context) error {
	return m.comparing(func(a, b state) bool { return a == b }, ask)
}

func (m *model) comparing(isSame func(a, b state) bool, ask question) func(context.Context) error {
	return func(ctx context.Context) error {
		got := answer{}
		w, err := m.history.during(func() error { return ask(ctx, got) })
		if err != nil {
			return err
		}
		return w.allows(got, isSame)
	}
}

func listAll(list func(context.Context, objects.ListOptions) (objects.Page, error), limit int) question {
	return func(ctx context.Context, got answer) error {
		for opts := (objects.ListOptions{Limit: limit}); ; {
			page, err := list(ctx, opts)
			for _, info := range page.Objects {
				got[info.Key] = listedState(info)
			}

			if err != nil || page.Next == "" {
				return err
			}
			opts.Cursor = page.Next
		}
	}
}

// listByS3 reads one page, which has room for all keys.
func (m *model) listByS3(web *http.Client) question {
	return func(ctx context.Context, got answer) error {
		target := m.api.S3URL + "/" + url.PathEscape(string(m.id)) + "?list-type=2"
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
		if err != nil {
			return err
		}

		response, err := web.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("got %s, want 200", response.Status)
		}

		var page struct {
			Contents []struct {
				Key  objects.Key
				Size int64
			}
		}
		err = xml.NewDecoder(response.Body).Decode(&page)
		for _, entry := range page.Contents {
			got[entry.Key] = state{exists: true, size: entry.Size}
		}
		return err
	}
}

func (m *model) statAll(ctx context.Context, got answer) error {
	for _, key := range m.keys {
		info, err := m.store.Stat(ctx, key)
		if err == nil {
			got[key] = listedState(info)
		} else if !errors.Is(err, wire.ErrNotFound) {
			return err
		}
	}
	return nil
}

func (m *model) getMany(store *objects.Store) question {
	return func(ctx context.Context, got answer) error {
		contents, err := store.GetMany(ctx, m.keys, objects.MaxSize)
		for _, c := range contents {
			if c.Err == nil {
				got[c.Info.Key] = stateOf(c.Data)
			} else if !errors.Is(c.Err, wire.ErrNotFound) {
				return c.Err
			}
		}
		return err
	}
}

func (m *model) readTar(web *http.Client) question {
	return func(ctx context.Context, got answer) error {
		tar, err := objecttar.Open(ctx, web, m.api.URL, m.id, objecttar.Span{})
		if err != nil {
			return err
		}
		defer tar.Close()

		for {
			key, err := tar.Next()
			if err == io.EOF {
				return nil
			} else if err != nil {
				return err
			}

			data, _, err := tar.Bytes(objects.MaxSize)
			if err != nil {
				return err
			}
			got[key] = stateOf(data)
		}
	}
}

// backUp answers with the entries of a new backup, whose bytes it has verified. A round's backups share their pieces.
func (m *model) backUp(t *testing.T) question {
	dir := t.TempDir()
	initErr := backup.InitDirectory(dir)
	repo, err := backup.New(backup.Target{Name: "disk", Directory: dir}, backup.Config{Packs: true})
	if err := cmp.Or(initErr, err); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(repo.Close)

	return func(ctx context.Context, got answer) error {
		name := backup.Name(fmt.Sprint("backup-", repo.Completed()))
		if _, err := repo.Backup(ctx, m.id, m.store, backup.Options{Name: name}); err != nil {
			return err
		}
		if _, err := repo.Verify(ctx, m.id, name, backup.VerifyOptions{}); err != nil {
			return err
		}

		return repo.Entries(ctx, m.id, name, func(e backup.Entry) error {
			got[e.Key] = listedState(e.Info)
			return nil
		})
	}
}

func (m *model) checkSize(ctx context.Context) error {
	var size int64
	w, err := m.history.during(func() error {
		return m.api.Buckets.Catalog(ctx, m.id, func(c bodies.Catalog) (err error) {
			size, err = c.Bytes(ctx)
			return err
		})
	})
	if err != nil {
		return err
	}
	return w.allowsTotal("bytes", size, sizeOf)
}

type checkFunc func(*client.Client, context.Context, wire.FrameDBID, func(wire.BackupProgress)) ([]wire.BucketCheck, error)

func (m *model) checkBucket(agent *client.Client, check checkFunc) func(context.Context) error {
	return func(ctx context.Context) error {
		var reports []wire.BucketCheck
		w, err := m.history.during(func() (err error) {
			reports, err = check(agent, ctx, m.id, func(wire.BackupProgress) {})
			return err
		})
		if err != nil || len(reports) != 1 {
			return fmt.Errorf("got %+v and %v, want one report", reports, err)
		}

		r := reports[0]
		if r.Damaged != 0 || r.Unchecked != 0 || r.Mended != 0 || r.Strays != 0 || r.Correction != 0 {
			return fmt.Errorf("got %+v, want no finding", r)
		}
		return errors.Join(w.allowsTotal("objects", r.Objects, countOf), w.allowsTotal("bytes", r.Bytes, sizeOf))
	}
}
