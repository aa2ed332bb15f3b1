package links_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
	"github.com/framedb/framedb/internal/transfer/backup"
)

// backedUp is the FrameDB whose backups these tests make.
const backedUp = wire.FrameDBID("corpus")

func newRepository(t *testing.T) *backup.Repository {
	t.Helper()
	s3 := s3test.Start(t)
	s3.MakeBucket("backups")

	repo, err := backup.New(backup.Target{
		Name: "test", Endpoint: s3.Endpoint, Bucket: "backups", Insecure: true,
		AccessKeyFile: s3.AccessKeyFile, SecretKeyFile: s3.SecretKeyFile,
	}, backup.Config{})
	must(t, err)
	t.Cleanup(repo.Close)
	return repo
}

func putText(t *testing.T, store *objects.Store, key objects.Key, text string) {
	t.Helper()
	_, err := store.Put(t.Context(), key, strings.NewReader(text), objects.PutOptions{})
	must(t, err)
}

func backUp(t *testing.T, repo *backup.Repository, store *objects.Store, name backup.Name) {
	t.Helper()
	_, err := repo.Backup(t.Context(), backedUp, store, backup.Options{Name: name})
	must(t, err)
}

func TestBackupLeavesLinksAlone(t *testing.T) {
	t.Parallel()
	var store *objects.Store
	a := apitest.StartWith(t, func(cfg *httpapi.Config) { store = cfg.Objects.Store("corpus") })
	database := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0")
	a.Bucket("corpus", database)

	// The link fills more than a page of the listing.
	origin := linktest.NewOrigin(t)
	origin.Write("0", "linked")
	origin.Change(func() (err error) {
		for i := range objects.MaxPage {
			err = errors.Join(err, os.Link(origin.Join("0"), origin.Join(fmt.Sprint(i+1))))
		}
		return err
	})
	a.Link("corpus", "in/", origin.Path)
	origin.Unmount()

	putText(t, store, "a", "before")
	putText(t, store, "in0", "after")
	repo, links := newRepository(t), backup.Links{"in/"}

	job := backup.Job{Name: "planned", Instant: time.Unix(1e9, 0), FrameDB: backedUp, Store: store, Repository: repo, Links: links}
	report, err := backup.Run(t.Context(), job)
	if err != nil || report.Objects != 2 || report.Links != 1 || report.Skipped != 1 || report.FirstSkipped[0].Key != "in/" {
		t.Fatalf("got %+v and %v, want the two stored objects, and the link as skipped", report, err)
	}

	other := backup.Options{Name: "other", Links: links, Selection: backup.Selection{Prefixes: []string{"a"}}}
	if report, err := repo.Backup(t.Context(), backedUp, store, other); err != nil || report.Skipped != 0 {
		t.Errorf("for another prefix: got %+v and %v, want nothing skipped", report, err)
	}

	named := backup.Options{Name: "named", Links: links, Selection: backup.Selection{Keys: []objects.Key{"in/0"}}}
	if _, err := repo.Backup(t.Context(), backedUp, store, named); !errors.Is(err, wire.ErrInvalidArgument) {
		t.Errorf("for a linked key: got %v, want a refusal", err)
	}

	connector, err := sqlstore.Connector(database.Database())
	must(t, err)
	backend, err := sqlstore.Open(t.Context(), sqlstore.Config{Connector: connector})
	must(t, err)
	defer backend.Close()

	plain := objects.New(backend)
	putText(t, plain, "in/0", "stored")
	putText(t, plain, "z", "last")
	backUp(t, repo, plain, "plain")

	_, err = repo.Restore(t.Context(), backedUp, "plain", store, backup.RestoreOptions{Links: links, Overwrite: true})
	if !errors.Is(err, wire.ErrConflict) || !strings.Contains(err.Error(), `"in/0"`) {
		t.Errorf("got %v, want an error that names in/0", err)
	}
	if got, _, err := store.ReadAll(t.Context(), "z", 100); string(got) != "last" || err != nil {
		t.Errorf("got %q and %v for z, want it restored", got, err)
	}
}

func TestResultsOfLinkedFilesCountAfterARestore(t *testing.T) {
	t.Parallel()
	var storeOf func(wire.FrameDBID) *objects.Store
	a := apitest.StartWith(t, func(cfg *httpapi.Config) { storeOf = cfg.Objects.Store })
	database := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0")
	a.Bucket("lost", database)
	a.Bucket("new", database)

	origin := linktest.NewOrigin(t)
	origin.Write("old", "1")
	linkAndRun := func(bucket wire.FrameDBID) (called []objects.Key) {
		a.Link(bucket, "in/", origin.Path)

		_, err := a.Client().Job(bucket, "size").Run(t.Context(), client.JobOptions{Folder: "in/"},
			func(_ context.Context, item *client.JobItem) (client.JobResult, error) {
				called = append(called, item.Key)
				return client.JobResult{Data: fmt.Append(nil, item.Size)}, nil
			})
		if err != nil {
			t.Fatal(err)
		}
		return called
	}

	linkAndRun("lost")
	repo := newRepository(t)
	backUp(t, repo, storeOf("lost"), "results")
	_, err := repo.Restore(t.Context(), backedUp, "results", storeOf("new"), backup.RestoreOptions{})
	must(t, err)

	origin.Write("added", "22")
	if got := fmt.Sprint(linkAndRun("new")); got != "[in/added]" {
		t.Errorf("got calls for %s, want only in/added", got)
	}
}
