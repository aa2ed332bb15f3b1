package integration

import (
	"bytes"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
	"github.com/framedb/framedb/internal/transfer/reststore"
)

// largeFile is more than a file or a writer holds in memory, in bytes.
const largeFile = 300_000

// TestObjectsAsFiles runs the tests of FS, Create and All on each kind of store. They share the store
// one after the other, and each finds it empty.
func TestObjectsAsFiles(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a := apitest.Start(t)
	database := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0")
	a.Bucket("corpus", database)
	a.Persistent("rows", database)
	a.Cluster("mem", redistest.StartCluster(t, 1))
	c := a.Client()

	for kind, store := range map[string]*objects.Store{
		"bucket":                   objectsOf(t, c, "corpus"),
		"instance":                 objectsOf(t, c, "rows"),
		"cluster":                  objectsOf(t, c, "mem"),
		"cluster through an agent": storeThrough(c.Transport(), "mem"),
	} {
		for name, test := range map[string]func(*testing.T, *objects.Store){
			"FS passes fstest":                 testFSPassesFstest,
			"FS reports hidden keys":           testFSReportsHiddenKeys,
			"FS reports missing files":         testFSReportsMissingFiles,
			"FS serves HTTP":                   testFSServesHTTP,
			"file keeps its version":           testFileKeepsItsVersion,
			"file is closed during reads":      testFileIsClosedDuringReads,
			"writer stores at Close":           testWriterStoresAtClose,
			"writer keeps the previous object": testWriterKeepsThePreviousObject,
			"writer reports a refusal":         testWriterReportsARefusal,
			"All yields each entry":            testAllYieldsEachEntry,
		} {
			t.Run(kind+"/"+name, func(t *testing.T) {
				defer deleteAll(t, store)
				test(t, store)
			})
		}
	}

	t.Run("FS shows a link", func(t *testing.T) { testFSShowsALink(t, a, database) })
	t.Run("FS reports a missing instance", func(t *testing.T) { testFSReportsAMissingInstance(t, c) })
	t.Run("FS transfers little", func(t *testing.T) { testFSTransfersLittle(t, c) })
}

// storeThrough returns a store that goes through an agent.
func storeThrough(transport http.RoundTripper, id wire.FrameDBID) *objects.Store {
	return objects.New(reststore.New(reststore.Config{Base: "http://agent", HTTP: &http.Client{Transport: transport}, ID: id}))
}

// meter counts the requests of a transport, and the bytes that their responses announce.
type meter struct {
	http.RoundTripper
	requests, bytes atomic.Int64
}

func (m *meter) RoundTrip(req *http.Request) (*http.Response, error) {
	res, err := m.RoundTripper.RoundTrip(req)
	m.requests.Add(1)
	if err == nil && req.Method == http.MethodGet {
		m.bytes.Add(res.ContentLength)
	}
	return res, err
}

func putBytes(t *testing.T, s *objects.Store, key objects.Key, data []byte) {
	t.Helper()
	if _, err := s.Put(t.Context(), key, bytes.NewReader(data), objects.PutOptions{}); err != nil {
		t.Fatalf("put %q: %v", key, err)
	}
}

// putKeys stores each key under itself.
func putKeys(t *testing.T, s *objects.Store, keys ...string) {
	t.Helper()
	for _, key := range keys {
		putString(t, s, objects.Key(key), key)
	}
}

func keysOf(t *testing.T, s *objects.Store, opts objects.ListOptions) (keys []string) {
	t.Helper()
	for entry, err := range s.All(t.Context(), opts) {
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, string(entry.Key))
	}
	return keys
}

func deleteAll(t *testing.T, s *objects.Store) {
	t.Helper()
	for _, key := range keysOf(t, s, objects.ListOptions{}) {
		if err := s.Delete(t.Context(), objects.Key(key), objects.Condition{}); err != nil {
			t.Errorf("delete %q: %v", key, err)
		}
	}
}
