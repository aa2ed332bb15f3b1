package cli

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestObjectExpiryIsTheEarlierOfRuleAndTTL(t *testing.T) {
	fx := newTokenFixture(t)
	fx.BucketWith("video-n1", mysqltest.Start(t), wire.Bodies{Node: "n1", Set: "video"})
	file := clitest.Write(t, filepath.Join(t.TempDir(), "file"), []byte("x"))

	stat := func(name string) (info objects.Info) {
		if err := json.Unmarshal([]byte(fx.run("object stat -o json "+name+fx.as("ben"), 0)), &info); err != nil {
			t.Fatal(err)
		}
		return info
	}

	for _, bucket := range []string{"inbox", "video"} {
		fx.run("bucket update "+bucket+" --wait 1ms --expire raw/=2d"+fx.as("ada"), command.ExitUnavailable)
	}

	for put, want := range map[string]time.Duration{
		"inbox/raw/plain":           48 * time.Hour,
		"inbox/raw/short --ttl 1h":  time.Hour,
		"inbox/raw/long --ttl 100h": 48 * time.Hour,
		"video-n1/raw/plain":        48 * time.Hour,
	} {
		var stored []struct{ Object string }
		if err := json.Unmarshal([]byte(fx.run("object put -o json "+put+" "+file+fx.as("will"), 0)), &stored); err != nil {
			t.Fatal(err)
		}

		info := stat(stored[0].Object)
		if got := info.Expires.Sub(info.Modified).Round(time.Minute); got != want {
			t.Errorf("%s: got the lifetime %s, want %s", put, got, want)
		}
	}

	fx.run("object put inbox/kept "+file+fx.as("will"), 0)
	fx.run("object stat inbox/kept"+fx.as("ben"), 0, `expires +-\n`)

	expires := stat("inbox/raw/plain").Expires.UTC().Format(time.RFC3339)
	for _, name := range []string{"ben", "nina"} {
		fx.run("object stat inbox/raw/plain"+fx.as(name), 0, `expires +`+expires)
		fx.run("object ls inbox"+fx.as(name), 0, `kept +1 B +\S+ +- `, `raw/plain +1 B +\S+ +`+expires)
		fx.run("object ls --folders inbox/raw/"+fx.as(name), 0, `raw/plain +1 B +\S+ +`+expires)
	}

	expires = stat("video-n1/raw/plain").Expires.UTC().Format(time.RFC3339)
	for _, line := range []string{"object ls video", "object ls --folders video/raw/"} {
		fx.run(line+fx.as("ben"), 0, `video-n1 +raw/plain +1 B +\S+ +`+expires)
	}
}

func TestObjectListSaysThatItCannotReadTheRules(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Refuse("GET /v1/storage", wire.CodeForbidden)
	f.Refuse("GET /v1/storage/inbox", wire.CodeForbidden)
	f.Answer("GET /v1/framedbs/inbox/objects", objects.Page{Objects: []objects.Info{{Key: "raw/a"}}})

	o := clitest.Fixture{API: f}.Run(t, "object", "ls", "inbox")
	if o.Code != 0 || !strings.Contains(o.Stdout, "raw/a") || !strings.Contains(o.Stderr, "only TTLs are shown") {
		t.Errorf("got %+v, want the object and a warning", o)
	}
}
