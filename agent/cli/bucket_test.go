package cli

import (
	"bytes"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
	"github.com/framedb/framedb/raftstore/state"
)

// bucketFixture runs commands against the real API. n1, n2 and n3 carry the tag site, and n3 is down.
// Nothing starts a bucket that a command creates.
type bucketFixture struct {
	*testing.T
	*apitest.API
}

func newBucketFixture(t *testing.T) bucketFixture {
	t.Parallel()
	a := apitest.StartWith(t, func(cfg *httpapi.Config) {
		cfg.Members = func() []wire.Member {
			site := []wire.NodeTag{"site"}
			return []wire.Member{{Name: "n1", Alive: true, Tags: site}, {Name: "n2", Alive: true, Tags: site}, {Name: "n3", Tags: site}}
		}
	})

	a.Propose(state.RegisterNode{Node: wire.Node{Name: "n1", Tags: []wire.NodeTag{"site", "node-1"}}})
	for _, name := range []wire.NodeName{"n2", "n3"} {
		a.Propose(state.RegisterNode{Node: wire.Node{Name: name, Tags: []wire.NodeTag{"site"}}})
	}
	return bucketFixture{t, a}
}

// run checks the exit code of a command, and that its output matches each pattern.
func (fx bucketFixture) run(line string, code int, patterns ...string) string {
	fx.Helper()
	var out bytes.Buffer
	root := newRoot(&command.App{Program: "framedb", Terminal: func(any) bool { return false }}, "v1")
	root.SetArgs(append([]string{"--addr", "unix://" + fx.Socket}, strings.Fields(line)...))
	root.SetOut(&out)
	root.SetErr(&out)

	if got := Execute(fx.Context(), root); got != code {
		fx.Fatalf("%s: got exit code %d, want %d:\n%s", line, got, code, &out)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).Match(out.Bytes()) {
			fx.Errorf("%s: got\n%s\nwant %q", line, &out, pattern)
		}
	}
	return out.String()
}

// create checks the output of a creation that stays incomplete.
func (fx bucketFixture) create(args string, patterns ...string) {
	fx.Helper()
	fx.run("bucket create --wait 1ms "+args, 5, patterns...)
}

// wantBuckets compares each instance's name, set, node, size and phase.
func (fx bucketFixture) wantBuckets(want ...string) {
	fx.Helper()
	all, err := fx.Client().PersistentInstances(fx.Context())
	if err != nil {
		fx.Fatal(err)
	}

	var got []string
	for _, p := range all {
		if b := p.Bodies; b != nil {
			got = append(got, command.JoinSet(" ", string(p.ID), string(b.Set), string(b.Node), b.Size, string(p.Status.Phase)))
		}
	}
	if strings.Join(got, "; ") != strings.Join(want, "; ") {
		fx.Errorf("got the buckets %q, want %q", got, want)
	}
}

func TestBucketIsCreatedChangedAndRemoved(t *testing.T) {
	fx := newBucketFixture(t)
	fx.create("first")
	fx.create("corpus --size 5GiB", `corpus +- +5Gi +on node n1 +1 +creating`, "corpus keeps one copy of its objects, on node n1")
	fx.create("far --node-tag site")
	fx.wantBuckets("corpus n1 5Gi creating", "far n2 creating", "first n1 creating")
	fx.run("storage list", 0, `corpus .* 5Gi \(bucket\)`)
	fx.run("storage info far", 0, "files on node n2", `Size +no limit`)

	fx.run("bucket create corpus", 4, `bucket "corpus" exists already.*framedb bucket update corpus`)
	fx.run("storage update far --size 20Gi --wait 1ms", 5, "framedb bucket update far --size 20Gi")
	fx.run("bucket update far --size 1Ti --wait 1ms", 5)
	fx.run("bucket update corpus --size none --wait 1ms", 5)
	fx.run("bucket remove first --wait 1ms", 5, "first is being removed")
	fx.wantBuckets("corpus n1 creating", "far n2 1Ti creating", "first n1 removing")
}

func TestNewMemberInheritsTheSettingsOfItsSet(t *testing.T) {
	fx := newBucketFixture(t)
	plan := wire.BackupPlan{Schedule: "@daily", Target: "s3", Keep: 7}
	for set, identity := range map[wire.FrameDBID]string{"plain": "0123456789abcdef", "own": "fedcba9876543210"} {
		fx.Propose(state.CreateStorage{ID: set + "-n1", Password: "secret", Spec: wire.StorageSpec{
			NodeTag: "site", Exclusive: true, Backup: &plan, External: &wire.ExternalStorage{Address: "db:1", User: "root", Database: string(set)},
			Bodies: &wire.Bodies{Node: "n1", Set: set, Size: "5Gi", Identity: identity},
		}})
	}

	fx.create("plain --each-node")
	fx.create("own --each-node --size none")
	fx.wantBuckets("own-n1 own n1 5Gi creating", "own-n2 own n2 creating", "plain-n1 plain n1 5Gi creating", "plain-n2 plain n2 5Gi creating")

	got, err := fx.Client().PersistentInstance(t.Context(), "plain-n2")
	if err != nil || got.Backup == nil || *got.Backup != plan {
		t.Errorf("got the plan %+v and %v, want %+v", got.Backup, err, plan)
	}
	if e := got.External; e == nil || e.Address != "db:1" || e.Database == "plain" {
		t.Errorf("got the database %+v, want its own one on db:1", e)
	}
}

func TestBucketInAStoreKeepsItsOwnDatabase(t *testing.T) {
	fx := newBucketFixture(t)
	fx.Propose(state.CreateStorage{ID: "cloud", Password: "secret", Spec: wire.StorageSpec{
		NodeTag: "site", Exclusive: true, Bodies: &wire.Bodies{Store: "ceph", Identity: "0123456789abcdef"},
	}})

	fx.run("bucket remove cloud --keep-data --wait 1ms", 4, "framedb backup create cloud")
	fx.wantBuckets("cloud creating")
}

func TestBucketIsRemovedWithoutItsData(t *testing.T) {
	fx := newBucketFixture(t)
	fx.run("bucket create corpus --store ceph", 2, `store: node n1 has no store "ceph"`)
	fx.run("bucket create corpus --identity 0123456789abcdef", 2, "identity: .*external database")
	fx.wantBuckets()

	fx.create("far --external db:1 --identity 0123456789abcdef")
	fx.run("bucket remove far --keep-data --wait 1ms", 5, `stay on node n1, in the folder far\.0123456789abcdef`)

	fx.create("folder")
	fx.run("bucket remove folder --keep-data --wait 1ms", 5, "framedb bucket adopt folder brings it back")

	// A bucket on TiDB cannot be adopted.
	fx.create("own")
	fx.Propose(state.ReportStorage{ID: "own", Status: wire.StorageStatus{Phase: wire.PhaseCreating, Engine: wire.EngineTiDB}})
	fx.run("bucket remove own --keep-data --wait 1ms", 4, "framedb backup create own")
	fx.run("bucket remove own --wait 1ms", 5)
	fx.run("bucket remove own --keep-data --wait 1ms", 5)

	for _, id := range []wire.FrameDBID{"far", "folder", "own"} {
		fx.Propose(state.ReportStorage{ID: id, Status: wire.StorageStatus{Reason: "a report from before"}})
		if row, err := fx.Client().PersistentInstance(t.Context(), id); err != nil || !row.Status.KeepData {
			t.Errorf("%s: got %+v and %v, want keep_data", id, row.Status, err)
		}
	}
}

func TestNewBucketIsWarnedOfAFolderWithItsName(t *testing.T) {
	t.Parallel()
	var folders []wire.Finding
	for _, name := range []string{"created", "applied", "set-n1", "other"} {
		folders = append(folders, wire.Finding{Node: "n1", Notice: true, What: "the folder " + name + " belongs to no bucket",
			Command: findings.AdoptCommand(wire.FrameDBID(name), "n1", "0123456789abcdef")})
	}
	fx := bucketFixture{t, apitest.StartWith(t, func(cfg *httpapi.Config) {
		cfg.Members = func() []wire.Member { return []wire.Member{{Name: "n1", Alive: true, Tags: []wire.NodeTag{"site"}}} }
		cfg.Findings = func() []wire.Finding { return folders }
	})}
	fx.Propose(state.RegisterNode{Node: wire.Node{Name: "n1", Tags: []wire.NodeTag{"site"}}})

	file := filepath.Join(t.TempDir(), "framedb.yaml")
	clitest.Write(t, file, []byte("buckets: [{name: applied, node_tag: site}, {name: othe, node_tag: site}]"))

	for _, c := range []struct {
		line   string
		code   int
		folder string
		advice string
	}{
		{"bucket create created --wait 1ms", 5, "created", "run framedb bucket remove created --keep-data, and then "},
		{"bucket create set --each-node --wait 1ms", 5, "set-n1", "run framedb bucket remove set-n1 --keep-data, and then "},
		{"apply --dry-run -f " + file, 0, "applied", "first run "},
		{"apply --wait 0 -f " + file, 0, "applied", "run framedb bucket remove applied --keep-data, and then "},
	} {
		adopt := "framedb bucket adopt " + c.folder + " --node n1 --identity 0123456789abcdef"
		if out := fx.run(c.line, c.code, "warning: the folder "+c.folder+" ", c.advice+adopt); strings.Count(out, "warning") != 1 {
			t.Errorf("%s: got\n%s\nwant one warning", c.line, out)
		}
	}

	if out := fx.run("apply --wait 0 -f "+file, 0); strings.Contains(out, "warning") {
		t.Errorf("got\n%s\nwant no warning if no bucket is created", out)
	}
}

func TestBucketCommandsRefuseBadInput(t *testing.T) {
	fx := newBucketFixture(t)
	fx.Propose(state.CreateStorage{ID: "plain", Spec: wire.StorageSpec{NodeTag: "site"}})
	fx.Propose(state.CreateStorage{ID: "half-n2", Spec: wire.StorageSpec{NodeTag: "site"}})

	fx.run("bucket create Corpus!", 2, "name")
	fx.run("bucket create corpus --size much", 2, `: size: "much" is not a size`)
	fx.run("bucket create corpus --backup @daily", 2, "--backup-target")
	fx.run("bucket create corpus --each-node --store ceph", 2, "each_node")
	fx.run("bucket create corpus --each-node --external db:1 --external-database one", 2, "database of its own")
	fx.run("bucket create plain", 4, "exists already")
	fx.run("bucket create plain --each-node", 4, "give the set another")
	fx.run("bucket create half --each-node", 4, "half-n2 exists already")
	fx.run("bucket update plain --size 1Gi", 4, "not a bucket")
	fx.run("bucket remove plain", 4, "not a bucket")
	fx.run("bucket remove nobody", 3, "framedb bucket list")
	fx.wantBuckets()
}

func TestBucketSetCoversItsNodes(t *testing.T) {
	fx := newBucketFixture(t)
	fx.create("archive --each-node --size 1Gi", "skipping n3", "each bucket of archive keeps one copy")
	fx.create("archive --each-node --size 9Gi", "archive-n1 exists already, and keeps its settings")
	fx.wantBuckets("archive-n1 archive n1 1Gi creating", "archive-n2 archive n2 1Gi creating")

	for _, line := range []string{"bucket create archive", "storage create archive", "cluster create archive --node-tag site --replicas 1"} {
		fx.run(line, 4, "a set of buckets has the name")
	}
	for _, line := range []string{"object stat archive/a", "storage remove archive", "ingestion set gate --target archive"} {
		fx.run(line, 2, "name one of archive-n1, archive-n2")
	}
	fx.run("object ls archive", 5, "the list lacks archive-n1", "the list lacks archive-n2")

	fx.run("bucket update archive --size 0 --wait 1ms", 5)
	fx.Propose(state.PutIngestion{Source: "gate", Spec: wire.IngestionSpec{Target: "archive-n2"}})
	fx.run("bucket remove archive", 4, `"gate" is ingested into "archive-n2"`)
	fx.wantBuckets("archive-n1 archive n1 creating", "archive-n2 archive n2 creating")

	fx.run("ingestion delete gate", 0)
	fx.run("bucket remove archive --wait 1ms", 5)
	fx.wantBuckets("archive-n1 archive n1 removing", "archive-n2 archive n2 removing")
}

func TestUpdateOfAddressesKeepsTheOtherSettingsOfTheConnection(t *testing.T) {
	fx := newBucketFixture(t)
	fx.create("corpus --external db1:4000 --external-user ada --external-database one --external-tls")
	fx.run("storage create rows --wait 1ms --external db1:4000 --external-user ada --external-database two --external-tls", 5)

	for _, c := range []struct {
		line string
		want wire.ExternalStorage
	}{
		{"bucket update corpus --external db2:4000", wire.ExternalStorage{Address: "db2:4000", User: "ada", Database: "one", TLS: true}},
		{"storage update corpus --external db3:4000", wire.ExternalStorage{Address: "db3:4000", User: "ada", Database: "one", TLS: true}},
		{"storage update rows --external db2:4000", wire.ExternalStorage{Address: "db2:4000", User: "ada", Database: "two", TLS: true}},
		{
			"storage update rows --external db2:4000 --external-user bob --external-database three --external-tls=false",
			wire.ExternalStorage{Address: "db2:4000", User: "bob", Database: "three"},
		},
	} {
		fx.run(c.line+" --wait 1ms", 5)
		got, err := fx.Client().PersistentInstance(t.Context(), wire.FrameDBID(strings.Fields(c.line)[2]))
		if err != nil || *got.External != c.want {
			t.Errorf("%s: got %+v and %v, want %+v", c.line, got.External, err, c.want)
		}
	}
}

func TestBucketKeepsItsDatabaseAtOtherAddresses(t *testing.T) {
	fx := newBucketFixture(t)
	fx.create("corpus --external db1:4000")

	for _, noun := range []string{"bucket", "storage"} {
		fx.run(noun+" update corpus --wait 1ms --external db2:4000,"+noun+":4000", 5)
		fx.run("storage info corpus", 0, "db2:4000,"+noun+":4000, user root, database framedb_corpus_")
	}
}

func TestObjectCommandsTakeABucket(t *testing.T) {
	testkit.Slow(t)
	fx := newBucketFixture(t)
	server := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0")
	fx.Bucket("corpus", server)
	fx.Persistent("plain", server)
	fx.Cluster("mem", redistest.StartCluster(t, 1))

	dir, data := t.TempDir(), testkit.Noise("a", 200<<10)
	fx.run("object put corpus/a.bin "+clitest.Write(t, filepath.Join(dir, "in"), data), 0)
	fx.run("object cp corpus/a.bin plain/b.bin", 0)
	fx.run("object cp plain/b.bin corpus/c.bin", 0)
	fx.run("object cp corpus/c.bin corpus/d.bin", 0)
	fx.run("object rm corpus/c.bin", 0)
	fx.run("object stat corpus/c.bin", 3, `"c\.bin"`)
	fx.run("object get corpus/ü+%41.bin "+filepath.Join(dir, "none"), 3, `"ü\+%41\.bin"`)
	fx.run("object ls corpse", 3, "framedb bucket list")
	fx.run("object ls corpus", 0, `(?s)a\.bin.*d\.bin`)

	fx.run("object get corpus/d.bin "+filepath.Join(dir, "out"), 0)
	if got := read(t, filepath.Join(dir, "out")); !bytes.Equal(got, data) {
		t.Errorf("got %d other bytes, want the %d that were put", len(got), len(data))
	}

	fx.create("late")
	fx.run("bucket info corpus", 0, `State +ready\nBytes +400 KiB\nSize +no limit\nWhere +on node n1\nCopies +1\n`)
	fx.run("instance list", 0, `corpus +bucket +- +ready +n1 +-\n`, `plain +database`, `mem +cluster`)
	fx.run("bucket info absent", command.ExitNotFound)
	fx.run("bucket list", 0, `corpus +400 KiB +- +on node n1 +1 +ready`, `late +- +- +on node n1 +1 +creating`, "also serve plain, mem")
}
