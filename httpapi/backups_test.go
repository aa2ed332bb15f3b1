package httpapi_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
	"github.com/framedb/framedb/internal/transfer/backup"
	"github.com/framedb/framedb/raftstore/state"
)

// oneTarget is a configuration with the target s3.
type oneTarget struct{ repo *backup.Repository }

func (oneTarget) Targets() []wire.BackupTarget {
	return []wire.BackupTarget{{Name: "s3", Endpoint: "h:1", Bucket: "backups"}}
}

func (o oneTarget) Repository(name wire.BackupTargetName) (*backup.Repository, error) {
	if name != "s3" {
		return nil, wire.InField("target", wire.Errorf(wire.CodeNotFound, "there is s3"))
	}
	return o.repo, nil
}

// backupFixture is an API with the persistent instances disk and other on a MariaDB,
// and a real S3 server behind a proxy.
type backupFixture struct {
	*api
	s3    *s3test.Server
	proxy *s3test.Proxy
}

func newBackupFixture(t *testing.T) backupFixture {
	t.Helper()
	s3 := s3test.Start(t)
	s3.MakeBucket("backups")
	proxy := s3.Proxy()
	repo, err := backup.New(backup.Target{Name: "s3", Endpoint: proxy.Endpoint, Bucket: "backups", Insecure: true,
		AccessKeyFile: s3.AccessKeyFile, SecretKeyFile: s3.SecretKeyFile}, backup.Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(repo.Close)
	a := newAPI(t, func(cfg *httpapi.Config) { cfg.Backups = oneTarget{repo} })
	a.server.SetProgressEvery(time.Hour) // after a progress line, a failure has the status 200
	db := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0")
	for _, id := range []wire.FrameDBID{"disk", "other"} {
		name, _ := database(t, db)
		a.persistent(id, db, name)
	}
	return backupFixture{a, s3, proxy}
}

func (fx backupFixture) put(id wire.FrameDBID, key objects.Key, data string) {
	fx.t.Helper()
	if _, err := fx.cfg.Objects.Store(id).Put(fx.t.Context(), key, strings.NewReader(data), objects.PutOptions{}); err != nil {
		fx.t.Fatal(err)
	}
}

func (fx backupFixture) expect(id wire.FrameDBID, key objects.Key, want string) {
	fx.t.Helper()
	got, _, err := fx.cfg.Objects.Store(id).ReadAll(fx.t.Context(), key, 1<<20)
	if err != nil || string(got) != want {
		fx.t.Errorf("%s of %s is %.100q, %v; want %.100q", key, id, got, err, want)
	}
}

// last is the last line of an answer of lines.
func last[Report any](t *testing.T, r answer) wire.BackupLine[Report] {
	t.Helper()
	r.want(t, 200)
	if r.header.Get("Content-Type") != wire.MediaLines {
		t.Errorf("it is %s", r.header.Get("Content-Type"))
	}
	lines := strings.Split(strings.TrimSuffix(r.body, "\n"), "\n")
	return decoded[wire.BackupLine[Report]](t, answer{body: lines[len(lines)-1]})
}

func result200[Report any](t *testing.T, r answer) Report {
	t.Helper()
	line := last[Report](t, r)
	if line.Result == nil || line.Failure != nil {
		t.Fatalf("it ended with %s", r.body)
	}
	return *line.Result
}

const backupsOfDisk = "/v1/framedbs/disk/backups"

func TestBackupsAreCreatedRestoredAndDeleted(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a := newBackupFixture(t)
	a.put("disk", "a/1", "one")
	a.put("disk", "a/2", "two")
	a.put("disk", "b", "three")
	sameJSON(t, a.get("/v1/backup-targets").want(t, 200).body, `[{"name":"s3","endpoint":"h:1","bucket":"backups"}]`)

	created := result200[wire.BackupReport](t, a.post(backupsOfDisk, `{"target":"s3","name":"first"}`))
	if created.Name != "first" || created.FrameDB != "disk" || created.Objects != 3 || created.Sent != 11 || created.Bytes != 11 || created.Prefixes != nil {
		t.Errorf("made %+v", created)
	}
	a.post(backupsOfDisk, `{"target":"s3","name":"first"}`).refused(t, wire.CodeAlreadyExists, "name")
	batch := result200[wire.BackupReport](t, a.post(backupsOfDisk, `{"target":"s3","prefixes":["a/"],"keys":["b"]}`))
	if !strings.HasPrefix(string(batch.Name), "manual.") || batch.Sent != 0 || !slices.Equal(batch.Prefixes, []string{"a/"}) || !slices.Equal(batch.Keys, []string{"b"}) {
		t.Errorf("some %+v", batch)
	}
	list := decoded[[]wire.Backup](t, a.get(backupsOfDisk+"?target=s3").want(t, 200))
	if len(list) != 2 || list[0].Name != "first" || list[1].Name != batch.Name {
		t.Errorf("list %+v", list)
	}

	a.put("other", "b", "mine")
	const restore = backupsOfDisk + "/first/restore"
	done := result200[wire.RestoreReport](t, a.post(restore, `{"target":"s3","to":"other"}`))
	if done.Objects != 2 || done.Kept != 1 || !slices.Equal(done.FirstKept, []string{"b"}) {
		t.Errorf("restored %+v", done)
	}
	a.expect("other", "a/1", "one")
	a.expect("other", "b", "mine")
	done = result200[wire.RestoreReport](t, a.post(restore, `{"target":"s3","to":"other","keys":["b"],"overwrite":true}`))
	if done.Objects != 1 || done.Same != 0 {
		t.Errorf("replaced %+v", done)
	}
	a.expect("other", "b", "three")
	if err := a.cfg.Objects.Store("disk").Delete(t.Context(), "a/2", objects.Condition{}); err != nil {
		t.Fatal(err)
	}
	if done = result200[wire.RestoreReport](t, a.post(restore, `{"target":"s3"}`)); done.Objects != 1 || done.Same != 2 {
		t.Errorf("restored in place %+v", done)
	}
	a.expect("disk", "a/2", "two")

	const verify = backupsOfDisk + "/first/verify"
	if found := result200[wire.VerifyReport](t, a.post(verify, `{"target":"s3"}`)); found.Objects != 3 || found.Damaged != 0 {
		t.Errorf("verified %+v", found)
	}
	a.do("DELETE", backupsOfDisk+"/"+string(batch.Name)+"?target=s3", "").want(t, 204)
	a.do("DELETE", backupsOfDisk+"/"+string(batch.Name)+"?target=s3", "").refused(t, wire.CodeNotFound, "backup")
	if list = decoded[[]wire.Backup](t, a.get(backupsOfDisk+"?target=s3")); len(list) != 1 {
		t.Errorf("one was deleted, and the list is %+v", list)
	}
	for _, key := range a.s3.Keys("backups", "/data/") {
		if string(a.s3.Read("backups", key)) == "three" {
			a.s3.Write("backups", key, []byte("thrEe"))
		}
	}
	a.post(verify, `{"target":"s3"}`).refused(t, wire.CodeCorrupt, "")
}

func TestInvalidBackupsAreRefused(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a := newBackupFixture(t)
	a.put("disk", "a", "one")
	result200[wire.BackupReport](t, a.post(backupsOfDisk, `{"target":"s3","name":"first"}`))
	keys := a.s3.Keys("backups", "")
	const bad = wire.CodeInvalidArgument
	long := strings.Repeat("a", 101)
	a.expectRefusals(t, []refusal{
		{"GET " + backupsOfDisk, wire.CodeMissingField, "target"},
		{"GET " + backupsOfDisk + "?target=", wire.CodeMissingField, "target"},
		{"GET " + backupsOfDisk + "?target=nowhere", wire.CodeNotFound, "target"},
		{"GET /v1/framedbs/UP/backups?target=s3", bad, "framedb_id"},
		{"POST " + backupsOfDisk + ` {"target":"nowhere"}`, wire.CodeNotFound, "target"},
		{"POST " + backupsOfDisk + ` {"target":"s3","name":"UP"}`, bad, "name"},
		{"POST " + backupsOfDisk + ` {"target":"s3","name":"` + long + `"}`, bad, "name"},
		{"POST " + backupsOfDisk + ` {"target":"s3","name":"../x"}`, bad, "name"},
		{"POST " + backupsOfDisk + ` {"target":"s3","keys":["nobody"]}`, wire.CodeNotFound, "keys"},
		{"POST " + backupsOfDisk + ` {"target":"s3","keys":[""]}`, bad, "keys"},
		{"POST " + backupsOfDisk + ` {"target":"s3","prefixes":["a\u0000"]}`, bad, "prefixes"},
		{`POST /v1/framedbs/nobody/backups {"target":"s3"}`, wire.CodeNotFound, "framedb_id"},
		{`POST /v1/framedbs/UP/backups {"target":"s3"}`, bad, "framedb_id"},
		{"POST " + backupsOfDisk + `/nothing/restore {"target":"s3"}`, wire.CodeNotFound, "backup"},
		{"POST " + backupsOfDisk + `/UP/restore {"target":"s3"}`, bad, "backup"},
		{"POST " + backupsOfDisk + `/%2e%2e/restore {"target":"s3"}`, bad, "backup"},
		{"POST " + backupsOfDisk + `/first/restore {"target":"s3","to":"nobody"}`, wire.CodeNotFound, "to"},
		{"POST " + backupsOfDisk + `/first/restore {"target":"s3","to":"UP"}`, bad, "to"},
		{"POST " + backupsOfDisk + `/first/restore {"target":"s3","keys":["b"]}`, wire.CodeNotFound, "keys"},
		{"POST " + backupsOfDisk + `/first/restore {"target":"nowhere"}`, wire.CodeNotFound, "target"},
		{`POST /v1/framedbs/other/backups/first/restore {"target":"s3"}`, wire.CodeNotFound, "backup"},
		{"POST " + backupsOfDisk + `/nothing/verify {"target":"s3"}`, wire.CodeNotFound, "backup"},
		{"DELETE " + backupsOfDisk + `/nothing?target=s3`, wire.CodeNotFound, "backup"},
		{"DELETE " + backupsOfDisk + `/first`, wire.CodeMissingField, "target"},
		{`PATCH /v1/storage/disk {"backup":{"schedule":"@daily","target":"nowhere"}}`, bad, "backup.target"},
	})
	if created := a.s3.Keys("backups", "nobody"); len(created) > 0 {
		t.Errorf("a refused request made %v", created)
	}
	for _, key := range keys {
		if len(a.s3.Keys("backups", key)) == 0 {
			t.Errorf("a refused request deleted %s", key)
		}
	}
	a.proxy.Fail(func(w http.ResponseWriter, r *http.Request) bool {
		s3test.Refuse(w, http.StatusNotFound, "NoSuchBucket", "gone")
		return true
	})
	a.get(backupsOfDisk+"?target=s3").refused(t, wire.CodeNotFound, "target.bucket")
	a.proxy.Fail(func(w http.ResponseWriter, r *http.Request) bool {
		s3test.Refuse(w, http.StatusForbidden, "SignatureDoesNotMatch", "no")
		return true
	})
	a.post(backupsOfDisk, `{"target":"s3"}`).refused(t, wire.CodeForbidden, "target.secret_key_file")
}

// Schedules are checked when they are set.
func TestInvalidSchedulesAreRefused(t *testing.T) {
	a := newAPI(t).populate()
	var list []refusal
	for _, schedule := range []string{"soon", "* * *", "61 * * * *", "@every 5s", "@every 1.5m1ms", "TZ=UTC 0 0 * * *", "0 0 31 2 *", "@reboot"} {
		plan := fmt.Sprintf(`"backup":{"schedule":%q,"target":"s3"}`, schedule)
		list = append(list,
			refusal{`POST /v1/storage {"framedb_id":"new","node_tag":"node-1",` + plan + `}`, wire.CodeInvalidArgument, "backup.schedule"},
			refusal{`PATCH /v1/storage/disk-1 {` + plan + `}`, wire.CodeInvalidArgument, "backup.schedule"})
	}
	a.expectRefusals(t, list)
}

// Disconnecting cancels a job, and a new request resumes it. Concurrent jobs are limited.
func TestBackupResumesAfterDisconnect(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a := newBackupFixture(t)
	for i := range 20 {
		a.put("disk", objects.Key(fmt.Sprintf("o%02d", i)), strings.Repeat(fmt.Sprint(i%10), 1000+i))
	}
	a.server.SetProgressEvery(10 * time.Millisecond)
	base := a.tcp()
	held := a.blockUploads(8)
	ctx, leave := context.WithCancel(t.Context())
	lines := make(chan wire.BackupLine[wire.BackupReport])
	for _, name := range []string{"one", "two"} {
		req, _ := http.NewRequestWithContext(ctx, "POST", base+backupsOfDisk, strings.NewReader(`{"target":"s3","name":"`+name+`"}`))
		go func() {
			defer func() { lines <- wire.BackupLine[wire.BackupReport]{} }()
			res, err := http.DefaultClient.Do(req)
			if err != nil {
				return
			}
			defer res.Body.Close()
			for d := json.NewDecoder(res.Body); ; {
				var line wire.BackupLine[wire.BackupReport]
				if d.Decode(&line) != nil {
					return
				}
				lines <- line
			}
		}()
	}
	<-held
	for running := map[wire.BackupName]bool{}; !running["one"] || !running["two"]; {
		line := <-lines
		if line.Progress == nil || line.Progress.Name == "" || line.Result != nil {
			t.Fatalf("while S3 hangs it reports %+v", line)
		}
		running[line.Progress.Name] = true
	}
	a.post(backupsOfDisk, `{"target":"s3","name":"three"}`).refused(t, wire.CodeOverloaded, "")
	leave()
	for ended := 0; ended < 2; {
		if line := <-lines; line == (wire.BackupLine[wire.BackupReport]{}) {
			ended++
		}
	}
	a.proxy.Fail(nil)
	var r answer
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); { // the agent notices the disconnect asynchronously
		if r = a.post(backupsOfDisk, `{"target":"s3","name":"one"}`); r.status != http.StatusTooManyRequests {
			break
		}
	}
	created := result200[wire.BackupReport](t, r)
	if created.Objects != 20 || created.Sent == 0 || created.Sent >= created.Bytes {
		t.Errorf("it went on as %+v", created)
	}
	if list := decoded[[]wire.Backup](t, a.get(backupsOfDisk+"?target=s3")); len(list) != 1 {
		t.Errorf("there are %+v", list)
	}
	if log := a.log.String(); strings.Contains(log, s3test.SecretKey) {
		t.Error("the log tells the secret key")
	}
}

// blockUploads passes some chunks to S3 and blocks the rest, until the proxy's fault changes or
// the request is canceled.
func (fx backupFixture) blockUploads(pieces int) (held <-chan struct{}) {
	reached, once := make(chan struct{}), make(chan struct{}, 1)
	once <- struct{}{}
	left := make(chan struct{}, pieces)
	for range pieces {
		left <- struct{}{}
	}
	fx.proxy.Fail(func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodPut || !strings.Contains(r.URL.Path, "/data/") {
			return false
		}
		select {
		case <-left:
			return false
		default:
		}
		select {
		case <-once:
			close(reached)
		default:
		}
		var sent bytes.Buffer
		sent.ReadFrom(r.Body) // otherwise the server does not notice the disconnect
		<-r.Context().Done()
		return true
	})
	return reached
}

func TestBackupsOfASetAreThoseOfItsMembers(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a := newBackupFixture(t)
	a.put("disk", "k", "data")
	repo, err := a.cfg.Backups.Repository("s3")
	if err != nil {
		t.Fatal(err)
	}

	for id, set := range map[wire.FrameDBID]wire.FrameDBID{"site-a": "site", "site-b": "site", "site-c": ""} {
		bodies := &wire.Bodies{Node: wire.NodeName("node-of-" + id), Set: set, Identity: fmt.Sprintf("%016x", string(id))}
		external := &wire.ExternalStorage{Address: "127.0.0.1:1", Database: strings.ReplaceAll(string(id), "-", "_")}
		a.store.must(t, state.CreateStorage{ID: id, Spec: wire.StorageSpec{NodeTag: "node-1", External: external, Exclusive: true, Bodies: bodies}})
		if _, err := repo.Backup(t.Context(), id, a.cfg.Objects.Store("disk"), backup.Options{Name: "night"}); err != nil {
			t.Fatal(err)
		}
	}

	for name, want := range map[string][]wire.FrameDBID{"site": {"site-a", "site-b"}, "site-b": {"site-b"}, "gone": nil} {
		var got []wire.FrameDBID
		for _, b := range decoded[[]wire.Backup](t, a.get("/v1/framedbs/"+name+"/backups?target=s3").want(t, 200)) {
			got = append(got, b.FrameDB)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got the backups of %v, want those of %v", name, got, want)
		}
	}
}

func TestBackupsOfAFormerInstanceAreForeign(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a := newBackupFixture(t)
	a.put("disk", "k", "data")
	result200[wire.BackupReport](t, a.post(backupsOfDisk, `{"target":"s3","name":"first"}`))

	wantForeign := func(want bool) {
		t.Helper()
		got := decoded[[]wire.Backup](t, a.get(backupsOfDisk+"?target=s3").want(t, 200))
		if len(got) != 1 || got[0].Identity == "" || got[0].Foreign != want {
			t.Errorf("got %+v, want one backup with an identity, foreign: %v", got, want)
		}
	}
	wantForeign(false)

	a.store.must(t, state.RemoveStorage{ID: "disk"})
	a.store.Propose(t.Context(), "", state.PurgeStorage{ID: "disk"})
	a.store.must(t, state.CreateStorage{ID: "disk", Spec: wire.StorageSpec{NodeTag: "node-1"}})
	wantForeign(true)
}
