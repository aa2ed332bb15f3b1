package copies

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func newBucketSite(t *testing.T) *site {
	s := newSite(t, 3)
	s.isBucket, s.password = true, "the-password-of-the-bucket"
	return s
}

// createBucket starts the agents, and creates the instance as a bucket.
func (s *site) createBucket(flags string, words ...string) {
	s.StartReady()
	line := fmt.Sprintf("bucket create %s --node-tag site --password-file %s --wait 5m %s", instance, agenttest.File(s.t, s.password), flags)
	s.Agents[0].Framedb(line, 0, words...)
}

// folderOf returns the bucket's folder on an agent's node, or "".
func folderOf(a *agenttest.Agent) string {
	found, _ := filepath.Glob(filepath.Join(a.BodiesDir(), instance+".*"))
	return strings.Join(found, "")
}

// filesOn returns the paths of the bodies on an agent's node, by the checksums of their bytes.
func filesOn(a *agenttest.Agent) (map[objects.Sum]string, error) {
	files := map[objects.Sum]string{}
	err := filepath.WalkDir(folderOf(a), func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if _, invalid := bodies.ParseName(entry.Name()); invalid != nil {
			return nil
		}

		data, err := os.ReadFile(path)
		files[objects.SumOf(data)] = path
		return err
	})
	return files, err
}

// deleteSome deletes up to n large objects, and returns their checksums.
func (s *site) deleteSome(n int) (deleted []objects.Sum) {
	s.t.Helper()
	store := s.open()

	s.mu.Lock()
	ledger := maps.Clone(s.ledger)
	s.mu.Unlock()

	for key, value := range ledger {
		if len(value) <= bodies.MaxInline || len(deleted) == n {
			continue
		}
		agenttest.Must(s.t, store.Delete(s.t.Context(), key, objects.Condition{}))
		deleted = append(deleted, objects.SumOf([]byte(value)))

		s.mu.Lock()
		delete(s.ledger, key)
		s.mu.Unlock()
	}
	return deleted
}

// checkFolders is like checkMembers, and looks into each member's own folder too. That must have each
// acknowledged object, and none of the deleted ones. Nobody may write meanwhile.
func (s *site) checkFolders(deleted ...objects.Sum) {
	s.t.Helper()
	s.checkMembers(3)

	for _, m := range s.awaitComplete(3).Members {
		agenttest.Must(s.t, testkit.TryEvery(500*time.Millisecond, patience, func() error {
			files, err := filesOn(s.agent(m.Node))
			for key, value := range s.ledger {
				if len(value) > bodies.MaxInline && files[objects.SumOf([]byte(value))] == "" {
					return fmt.Errorf("%s: got no file of the acknowledged %s, and %v", m.Node, key, err)
				}
			}

			for _, sum := range deleted {
				if files[sum] != "" {
					return fmt.Errorf("%s: got the file %s of a deleted object", m.Node, files[sum])
				}
			}
			return err
		}))
	}
}

// checkObjects gets each acknowledged object.
func (s *site) checkObjects(a *agenttest.Agent) {
	s.t.Helper()
	store, err := a.Client().Objects(s.t.Context(), instance)
	agenttest.Must(s.t, err)

	for key, want := range s.ledger {
		if got, _, err := store.ReadAll(s.t.Context(), key, int64(len(want))); err != nil || string(got) != want {
			s.t.Fatalf("%s: got %d bytes and %v for the acknowledged %s, want %d", a.Name, len(got), err, key, len(want))
		}
	}
}

func (s *site) wantNoFailure(stop func() []error) {
	s.t.Helper()
	if failures := stop(); len(failures) > 0 {
		s.t.Errorf("got %d failed puts, want none; the first: %v", len(failures), failures[0])
	}
}

// wantOneInterruption allows each writer one put with an unknown outcome, as after the kill of its agent, and no other failure.
func (s *site) wantOneInterruption(stop func() []error) {
	s.t.Helper()
	isOther := func(err error) bool { return !errors.Is(err, wire.ErrOutcomeUnknown) }
	if failures := stop(); len(failures) > writerCount || slices.ContainsFunc(failures, isOther) {
		s.t.Errorf("got the failed puts %v, want at most one unknown outcome for each writer", failures)
	}
}
