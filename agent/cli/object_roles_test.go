package cli

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// newTokenFixture has the bucket inbox, and the tokens ada (admin), will (writer), ben (reader) and
// nina (narrow reader).
func newTokenFixture(t *testing.T) bucketFixture {
	t.Parallel()
	policy := web.Policy{
		File: clitest.Write(t, filepath.Join(t.TempDir(), "wide"),
			[]byte("ada admin ada-0123456789abcdef\nwill writer will-0123456789abcdef\nben reader ben-0123456789abcdef\n")),
		NarrowFile: clitest.Write(t, filepath.Join(t.TempDir(), "narrow"),
			[]byte("nina reader nina-0123456789abcdef instances=inbox\n")),
	}

	a := apitest.StartWith(t, func(cfg *httpapi.Config) {
		var err error
		if cfg.Tokens, err = web.OpenTokens(policy, cfg.Logger); err != nil {
			t.Fatal(err)
		}
	})
	a.Bucket("inbox", mysqltest.Start(t))
	return bucketFixture{t, a}
}

// as returns the flag that makes a command use a token of newTokenFixture.
func (fx bucketFixture) as(name string) string {
	return " --addr " + strings.Replace(fx.URL, "://", "://"+name+":"+name+"-0123456789abcdef@", 1)
}

func TestObjectChangesRefuseAReaderOnce(t *testing.T) {
	fx := newTokenFixture(t)
	dir := t.TempDir()
	for i := range 10 {
		clitest.Write(t, filepath.Join(dir, fmt.Sprint(i)), []byte("x"))
	}
	fx.run("object put inbox/raw/ "+dir+fx.as("will"), 0)

	for _, line := range []string{"rm -r inbox/raw/", "mv inbox/raw/ inbox/b/", "cp inbox/raw/ inbox/b/", "put inbox/b/ " + dir} {
		for _, name := range []string{"ben", "nina"} {
			fx.run("object "+line+fx.as(name), command.ExitFailed,
				`^framedb: this needs the role writer, and the token "`+name+`" has the role reader\n$`)
		}
	}

	fx.run("object cp inbox/raw/ inbox/b/"+fx.as("will"), 0, "10 objects copied")
	fx.run("object mv inbox/raw/ inbox/c/"+fx.as("will"), 0, "10 objects moved")
	fx.run("object rm -r inbox/"+fx.as("will"), 0, "20 objects deleted")
}

func TestBucketUpdateRefusesARoleBeforeItCounts(t *testing.T) {
	fx := newTokenFixture(t)
	const update = "bucket update inbox --wait 1ms --expire raw/=7d"

	for _, name := range []string{"ben", "will"} {
		fx.run(update+fx.as(name), command.ExitFailed, `^framedb: this needs the role admin, and the token "`+name+`" .*\n$`)
	}
	fx.run(update+fx.as("ada"), command.ExitUnavailable, "raw/=7d deletes 0 objects") // no owner applies it
}
