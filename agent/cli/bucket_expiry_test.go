package cli

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// wantRules compares the rules of all instances.
func (fx bucketFixture) wantRules(want string) {
	fx.Helper()
	all, err := fx.Client().PersistentInstances(fx.Context())

	var got []string
	for _, p := range all {
		got = append(got, fmt.Sprint(p.ID, " ", p.ExpiryRules()))
	}
	if err != nil || strings.Join(got, ", ") != want {
		fx.Errorf("got %q and %v, want %s", got, err, want)
	}
}

// answer runs a command in a terminal, and returns its output.
func (fx bucketFixture) answer(line, answer string) string {
	var out bytes.Buffer
	in := strings.NewReader(answer + "\n")

	root := newRoot(&command.App{Program: "framedb", Terminal: func(f any) bool { return f == any(in) }}, "v1")
	root.SetArgs(append([]string{"--addr", "unix://" + fx.Socket}, strings.Fields(line)...))
	root.SetIn(in)
	root.SetOut(&out)
	root.SetErr(&out)

	Execute(fx.Context(), root)
	return out.String()
}

func TestBucketUpdateSetsExpiryRules(t *testing.T) {
	fx := newBucketFixture(t)
	fx.Bucket("inbox", mysqltest.Start(t))

	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "a.txt"), []byte("a"), 0o600); err != nil {
		t.Fatal(err)
	}
	fx.run("object put inbox/raw/ "+dir, 0)
	fx.run("object cp inbox/raw/ inbox/raw2/", 0)

	// No owner reports that a change is applied.
	const update, notYet = "bucket update inbox --wait 1ms --expire ", 5

	const question = "raw/=7d deletes 0 objects now, and 1 more at that age\nSet 1 rule on inbox? [y/N]"
	if got := fx.answer(update+"raw/=7d", "n"); !strings.Contains(got, question) {
		t.Errorf("got %q, want %q", got, question)
	}
	fx.wantRules("inbox []")
	fx.answer(update+"raw/=7d", "y")
	fx.wantRules("inbox [raw/=7d]")

	fx.answer(update+"raw/=6d", "n")
	fx.wantRules("inbox [raw/=7d]")
	fx.answer(update+"raw/=8d", "n") // a longer rule needs no answer
	fx.run("bucket info inbox", 0, `Expire +raw/=8d`)

	fx.run(update+"tmp/=1h --expire raw=1h", 2, `end it with a slash`)
	fx.run(update+"tmp/=1h --expire tmp/=2h", 2, `give each folder one`)
	fx.run(update+"tmp/=1h --expire raw/keep/=never", 2, `no folder can be an exception to raw/=8d`)
	fx.wantRules("inbox [raw/=8d]")

	// A transfer renews what a rule covers, and skips the rest.
	fx.run("object put inbox/raw/ "+dir, 0, `1 B  written`)
	fx.run("object cp inbox/raw2/ inbox/raw/", 0, `1 B  copied`)
	fx.run("object cp inbox/raw/ inbox/raw2/", 0, `there already`)

	fx.run(update+"raw/keep/=30d", notYet, `still expire by the rule raw/=8d`)
	fx.run(update+"raw/=never --expire raw/keep/=never --size 1Gi", notYet, `the rules of inbox: none`)
	fx.wantRules("inbox []")
}

func TestBucketsOfASetShareExpiryRules(t *testing.T) {
	fx := newBucketFixture(t)
	database := mysqltest.Start(t)
	fx.BucketWith("video-n1", database, wire.Bodies{Node: "n1", Set: "video"})

	fx.run("bucket update video --wait 1ms --expire raw/=7d --expire tmp/=1h", 5)
	fx.create("video --each-node --node-tag site")
	fx.wantRules("video-n1 [raw/=7d tmp/=1h], video-n2 [raw/=7d tmp/=1h]")

	fx.run("bucket update video-n1 --expire raw/=1h", 2, `run framedb bucket update video --expire`)

	removal := wire.UpdateStorage{Bodies: &wire.UpdateBodies{Expire: wire.ExpiryRules{{Folder: "raw/"}}}}
	if _, err := fx.Client().UpdateStorage(t.Context(), "video-n2", removal, 0); err != nil {
		t.Fatal(err)
	}
	fx.wantRules("video-n1 [tmp/=1h], video-n2 [tmp/=1h]")

	for _, bad := range []wire.ExpiryRule{{Folder: "tmp"}, {AgeMS: 1000}, {Folder: "a/", AgeMS: -1}, {Folder: "a/", AgeMS: 7}} {
		_, err := fx.Client().UpdateBucket(t.Context(), "video", wire.UpdateBucket{Expire: wire.ExpiryRules{{Folder: "tmp/"}, bad}}, 0)
		if wire.CodeOf(err) != wire.CodeInvalidArgument || wire.AsError(err).Field != "expire" {
			t.Errorf("%+v: got %v, want an invalid field expire", bad, err)
		}
	}
	fx.wantRules("video-n1 [tmp/=1h], video-n2 [tmp/=1h]")
}
