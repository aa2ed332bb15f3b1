package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/persistent/recorded"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestJobCommandsAreBoundByNarrowTokens(t *testing.T) {
	testkit.Slow(t)
	folder := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(folder, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	use := func(token string) { t.Setenv(client.EnvTokenFile, write("token", token+"-0123456789")) }

	fx := newJobFixture(t, func(cfg *httpapi.Config) {
		wide := write("wide", "ada admin admin-0123456789\n")
		narrow := write("narrow", "nina writer narrow-0123456789 sources=gate instances=corpus,site-n1\nrita reader reader-0123456789 sources=gate instances=corpus\n")
		tokens, err := web.OpenTokens(web.Policy{File: wide, NarrowFile: narrow}, cfg.Logger)
		if err != nil {
			t.Fatal(err)
		}
		cfg.Tokens = tokens
	})
	fx.addr = fx.api.URL

	database := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0")
	fx.api.Propose(state.RegisterNode{Node: wire.Node{Name: "n2", Tags: []wire.NodeTag{"node-1"}}})
	fx.api.Bucket("other", database)
	fx.api.BucketWith("site-n1", database, wire.Bodies{Node: "n1", Set: "site"})
	fx.api.BucketWith("site-n2", database, wire.Bodies{Node: "n2", Set: "site"})

	segment := func(source, second string) string {
		return "corpus/recordings/" + source + "/2026-01-02/03/04-" + second + ".000" + recorded.Extension(wire.RecordedVideo)
	}
	for _, source := range []string{"gate", "vault"} {
		fx.put(segment(source, "01"), "echo seen at "+source)
		fx.put(segment(source, "02"), "echo failed at "+source+" >&2; exit 1")
	}
	fx.put("other/docs/a", "a")
	fx.put("site-n1/docs/a", "a")

	const look = "job run corpus/recordings/ look --content-type text/plain -- sh {}"
	use("admin")
	fx.run("job run other/docs/ hidden -- cat", 0)
	fx.run("job run site/docs/ copy -- cat", 0)
	fx.run(look, 1, "failed at gate", "failed at vault")

	use("narrow")
	for _, job := range [][2]string{{"other", "hidden"}, {"site", "copy"}} {
		for _, command := range []string{"status", "results", "retry", "prune", "remove"} {
			fx.run("job "+command+" "+job[0]+" "+job[1], 1, "token", "!docs/")
		}
		fx.run("job list "+job[0], 1, "token")
		fx.run("job run "+job[0]+"/docs/ mine -- cat", 1, "token")
	}

	fx.run("job list", 0, `look +recordings/ +1 +1 +0 +1 `, "!hidden", "!site-n2", "!mine")
	fx.run("job status corpus look -o json", 0, `"done": 1`, `"failed": 1`, "failed at gate", "!vault")
	fx.run("job results corpus look", 0, "seen at gate", "!vault")
	fx.run(look, 1, `look +1 +0 +1 `, "failed at gate", "!vault")
	fx.run("job run corpus/recordings/ mine --content-type text/plain -- cat", 0, `mine +2 +0 +0 +2`)
	fx.run("job run corpus/results/look/ later --content-type text/plain -- cat", 0, `later +1 +0 +0 +1`)
	fx.run("job retry corpus look", 0, "^1 failed object ")
	fx.run("job remove corpus look", 1, "another token")

	use("admin")
	fx.run("job results corpus mine", 0, "gate", "!vault")
	fx.run("job status corpus look", 0, "failed at vault", "!failed at gate")
	fx.run("object rm "+segment("vault", "01")+" "+segment("vault", "02"), 0)

	use("reader")
	fx.run("job results corpus look", 0, "seen at gate")
	for _, line := range []string{look, "job retry corpus look", "job prune corpus look", "job remove corpus mine"} {
		fx.run(line, 1, "writer")
	}

	use("narrow")
	fx.run("job prune corpus look", 0, "deleted 0 results and 0 failures")
	use("admin")
	fx.run("job prune corpus look", 0, "deleted 1 result and 1 failure")
}
