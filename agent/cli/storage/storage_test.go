package storage

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
)

func TestStorageSendsRequestedSpec(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Answer("POST /v1/storage", clitest.Stored("archive", wire.PhaseReady))
	f.Answer("GET /v1/storage/archive", clitest.Stored("archive", wire.PhaseReady))
	f.Answer("PATCH /v1/storage/archive", clitest.Stored("archive", wire.PhaseReady))
	file := filepath.Join(t.TempDir(), "p")
	if err := os.WriteFile(file, []byte(`{"tikv": {"a": 1}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ args, stdin, want string }{
		{"create archive --tikv 3 --size 20Gi --exclusive --parameters @" + file + " --backup @daily --backup-target s3 --backup-keep 7 --password-file -", "secret\r\n",
			`POST /v1/storage?wait=0s {"framedb_id":"archive","node_tag":"node-1","storage_size":"20Gi","replicas":{"pd":0,"tikv":3,"tidb":0},"parameters":{"tikv":{"a":1}},` +
				`"exclusive":true,"backup":{"schedule":"@daily","target":"s3","keep":7},"password":"secret"}`},
		{"create archive --node-tag x --external db:4000 --external-user u --external-database d --external-tls", "",
			`POST /v1/storage?wait=0s {"framedb_id":"archive","node_tag":"x","storage_size":"","replicas":{"pd":0,"tikv":0,"tidb":0},"external":{"address":"db:4000","user":"u","database":"d","tls":true}}`},
		{"update archive --external a:4000,b:4000,c:4000", "", `PATCH /v1/storage/archive?wait=0s {"external":{"address":"a:4000","fallbacks":"b:4000,c:4000"}}`},
		{"update archive --size 1Ti --exclusive=false --no-backup", "", `PATCH /v1/storage/archive?wait=0s {"storage_size":"1Ti","exclusive":false,"backup":{"schedule":"","target":""}}`},
		{`update archive --parameters {"tidb":{}}`, "", `PATCH /v1/storage/archive?wait=0s {"parameters":{"tidb":{}}}`},
		{"scale archive --tikv 5 --pd 3", "", `PATCH /v1/storage/archive?wait=0s {"replicas":{"pd":3,"tikv":5,"tidb":0}}`},
		{"password archive --file -", "new-one", `PATCH /v1/storage/archive?wait=0s {"password":"new-one"}`},
		{"password archive --deployment", "", `PATCH /v1/storage/archive?wait=0s {"password":""}`},
	} {
		got, o := clitest.ChangeSentBy(t, f, c.stdin, append([]string{"storage"}, strings.Fields(c.args)...)...)
		if got != c.want || o.Code != 0 {
			t.Errorf("%s: exit %d %s\n got %s\nwant %s", c.args, o.Code, o.Stderr, got, c.want)
		}
		if c.stdin != "" && strings.Contains(o.Stdout+o.Stderr, strings.TrimSpace(c.stdin)) {
			t.Errorf("%s: the password is shown", c.args)
		}
	}
	for args, stdin := range map[string]string{
		"password archive --file -": "two words", "password archive --file - ": "\n", "create a --password-file -": strings.Repeat("x", 200),
		`create a --parameters {"other":{}}`: "", `create a --parameters {}{}`: "", "update archive --backup @daily --no-backup": "", "password archive --file x --deployment": "",
	} {
		if o := (clitest.Fixture{API: f, Stdin: stdin}).Run(t, append([]string{"storage"}, strings.Fields(args)...)...); o.Code != command.ExitUsage {
			t.Errorf("%s: exit %d: %s", args, o.Code, o.Stderr)
		}
	}
}

func TestStorageIsFollowedUntilItIsReady(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Answer("POST /v1/storage", clitest.Stored("archive", wire.PhaseCreating))
	event := func(index uint64, p wire.PersistentInstance) wire.Event {
		row, _ := json.Marshal(p)
		return wire.Event{Index: index, Table: wire.TablePersistent, Op: wire.OpPut, Key: string(p.ID), After: row}
	}
	waiting := clitest.Stored("archive", wire.PhaseCreating)
	waiting.Status.Reason = "TiKV starts"
	f.Events(event(11, clitest.Stored("other", wire.PhaseReady)), event(12, waiting), event(13, clitest.Stored("archive", wire.PhaseReady)))
	o := clitest.Fixture{API: f, Terminal: true}.Run(t, "storage", "create", "archive", "--node-tag", "node-1", "--tikv", "3")
	if o.Code != 0 || !strings.Contains(o.Stdout, "1/1 3/3 1/1") || !strings.Contains(o.Stderr, "5/5 servers ready") {
		t.Errorf("exit %d: %s%s", o.Code, o.Stdout, o.Stderr)
	}
	f.Events(event(11, waiting))
	o = clitest.Fixture{API: f}.Run(t, "storage", "create", "archive", "--node-tag", "node-1", "--wait", "200ms")
	if o.Code != command.ExitUnavailable || !strings.Contains(o.Stdout, "creating") || !strings.Contains(o.Stderr, "storage archive is creating: not ready yet; the work continues; see framedb storage info") {
		t.Errorf("exit %d: %s%s", o.Code, o.Stdout, o.Stderr)
	}
	f.Events(event(11, clitest.Stored("archive", wire.PhaseRemoving)))
	if o = (clitest.Fixture{API: f}).Run(t, "storage", "create", "archive", "--node-tag", "node-1"); o.Code != command.ExitConflict {
		t.Errorf("removed meanwhile: exit %d: %s", o.Code, o.Stderr)
	}
}

func TestStorageRemoveConfirmsAndReportsEachInstance(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Answer("DELETE /v1/storage/archive", clitest.Stored("archive", wire.PhaseRemoving))
	f.Answer("DELETE /v1/storage/old", clitest.Stored("old", wire.PhaseRemoving))
	f.Answer("GET /v1/storage/archive", clitest.Stored("archive", wire.PhaseRemoving))
	if o := (clitest.Fixture{API: f, Terminal: true, Stdin: "n\n"}).Run(t, "storage", "remove", "old"); o.Code != command.ExitFailed || len(f.CallsWith("DELETE")) != 0 {
		t.Errorf("not sure: exit %d, %v", o.Code, f.CallsWith("DELETE"))
	}
	o := clitest.Fixture{API: f}.Run(t, "storage", "remove", "old", "archive", "nope", "--wait", "1s", "-o", "json")
	var gone []command.RemoveOutput
	if err := json.Unmarshal([]byte(o.Stdout), &gone); err != nil || len(gone) != 2 || gone[0].State != "removed" || gone[1].State != "removing" {
		t.Errorf("%s: %v", o.Stdout, err)
	}
	if o.Code == 0 || !strings.Contains(o.Stderr, "archive is still being removed") || !strings.Contains(o.Stderr, "nope: ") {
		t.Errorf("exit %d: %s", o.Code, o.Stderr)
	}
}

func TestStorageShowsALoneTiDBServerAsOneServer(t *testing.T) {
	t.Parallel()
	for phase, want := range map[wire.Phase]string{wire.PhaseReady: "1/1", wire.PhaseDegraded: "0/1 0/3 1/1"} {
		p := clitest.Stored("archive", phase)
		p.Status.Ready.PD, p.Status.Ready.TiKV, p.Status.Ready.TiDB = 0, 0, 1
		if got := readyServers(&p); got != want {
			t.Errorf("%s: got %q, want %q", phase, got, want)
		}
	}
}

func TestOneCopyNote(t *testing.T) {
	one, three := wire.StorageReplicas{PD: 1, TiKV: 1, TiDB: 1}, wire.StorageReplicas{PD: 1, TiKV: 3, TiDB: 1}
	mariadb := wire.StorageStatus{Phase: wire.PhaseReady, Engine: wire.EngineMariaDB, Ready: wire.StorageReplicas{TiDB: 1}}
	embedded := wire.StorageStatus{Phase: wire.PhaseReady, Engine: wire.EngineTiDB, Ready: wire.StorageReplicas{TiDB: 1}}
	external := &wire.ExternalStorage{Address: "db:4000"}

	for _, c := range []struct {
		spec   wire.StorageSpec
		status wire.StorageStatus
		suffix string
	}{
		{wire.StorageSpec{Replicas: one}, mariadb, "one mariadb server, which keeps one copy of its data"},
		{wire.StorageSpec{Replicas: one}, embedded, "one tidb server, which keeps one copy of its data"},
		{wire.StorageSpec{Replicas: three}, mariadb, "or a bucket --copies 3 (copies in REST)"},
		{wire.StorageSpec{Replicas: three, External: external}, mariadb, "have no effect"},
		{wire.StorageSpec{Replicas: one, External: external}, mariadb, ""},
		{wire.StorageSpec{Replicas: three}, wire.StorageStatus{Phase: wire.PhaseReady, Engine: wire.EngineTiDB, Ready: three}, ""},
	} {
		got := oneCopyNote(&wire.PersistentInstance{ID: "archive", StorageSpec: c.spec, Status: c.status})
		if !strings.HasSuffix(got, c.suffix) || (got == "") != (c.suffix == "") {
			t.Errorf("%+v on %s: got %q, want it to end in %q", c.spec, c.status.Engine, got, c.suffix)
		}
	}
}
