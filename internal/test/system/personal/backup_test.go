package personal

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

func TestResultsSurviveADamagedPageAndALostDisk(t *testing.T) {
	t.Parallel()
	const copyText = "job run ./docs copy --content-type text/plain -- cat"

	u := newUser(t, "data")
	for i := range 5 {
		// The middle of such a result has a page of its own.
		u.write(fmt.Sprintf("docs/%d.txt", i), fmt.Sprintf("%s text %d %[1]s", strings.Repeat("x", 5000), i))
	}
	u.run(copyText, 0, summary+"copy 5 0 0 5")
	want := u.run("job results ./docs copy", 0)

	follow := func(text, start string, code int, words ...string) {
		t.Helper()
		u.run(strings.Join(testkit.RemedyArgs(t, text, start), " "), code, words...)
	}

	folders, _ := filepath.Glob(filepath.Join(string(u.home), "bodies", "docs-*"))
	bucket := strings.TrimSuffix(filepath.Base(folders[0]), filepath.Ext(folders[0]))
	object := func(verb, rest string, code int, words ...string) {
		t.Helper()
		u.run(fmt.Sprintf("object %s %s/%s --addr personal", verb, bucket, rest), code, words...)
	}

	// damage flips a bit in each copy of 2.txt, and returns the advice.
	damage := func() (status string) {
		t.Helper()
		u.run("agent stop", 0)
		buckettest.DamagePages(t, folders[0], "data_table", "text 2 ")

		u.run("job results ./docs copy", 1, "is damaged", "text 1 ", "text 3 ")
		return u.run("status --check --addr personal", 6, "is damaged", "repair "+bucket+" --addr personal)")
	}

	// Without a backup, the job computes what is gone, and nothing else.
	follow(damage(), "framedb bucket repair", 1, "gone: results/copy/d/2.txt", "Run its jobs again")
	u.run(copyText, 0, "has lost results in a rebuild", summary+"copy 5 0 0 1")

	agenttest.Must(t, os.Mkdir(u.path("usb"), 0o700))
	u.run("backup create ./docs --target ./docs/backups", 2, "overlaps")
	u.run("backup init ./docs", 2, "overlaps")
	follow(u.run("backup create ./docs --target ./usb", 2, "is not mounted"), "framedb backup init", 0)
	object("put", "rows/1 ./docs/0.txt", 0)
	object("put", "rows/10 ./docs/0.txt", 0)
	u.run("backup create ./docs --target ./usb --name first", 0)

	// Since the backup, one object is replaced, one is deleted and one is new.
	object("put", "rows/1 ./docs/2.txt", 0)
	object("rm", "rows/10", 0)
	object("put", "rows/2 ./docs/2.txt", 0)

	advice := damage()
	follow(advice, "framedb bucket repair", 1, "2 objects restored", "from the backup first: rows/1", "gone: rows/2")
	object("stat", "rows/1", 0)
	object("stat", "rows/10", 3)

	object("put", "rows/2 ./docs/2.txt", 0)
	follow(advice, "framedb bucket repair", 1, "restored since the rebuild: rows/1", "may have an older version of 1 object.")
	object("put", "rows/1 ./docs/2.txt", 0)
	follow(advice, "framedb bucket repair", 0, "nothing is gone")
	u.run("job results ./docs copy", 0, want)
	u.run("status --check --addr personal", 0)

	u.run("agent stop", 0)
	agenttest.Must(t, os.RemoveAll(string(u.home)))
	u.run("backup restore ./docs first --target ./usb", 0)
	u.run(copyText, 0, summary+"copy 5 0 0 0")
	u.run("job results ./docs copy", 0, want)
}

func TestBackupIsRestoredAtAnotherPathByThePrintedCommand(t *testing.T) {
	t.Parallel()
	u := newUser(t, "data")
	u.write("old/a.txt", "one")
	u.write("other/a.txt", "two words")
	u.run("job run ./old"+countWords, 0)

	agenttest.Must(t, os.Mkdir(u.path("usb"), 0o700))
	u.run("backup init ./usb", 0)
	u.run("backup create ./old --target ./usb --name second-newest", 0)
	u.run("backup create ./old --target ./usb --name newest", 0)
	if out := u.run("backup list ./other", 0); strings.Contains(out, "restore") {
		t.Errorf("got %q, want no advice to restore the results of a directory that has them", out)
	}

	u.run("agent stop", 0)
	agenttest.Must(t, os.RemoveAll(string(u.home)))
	agenttest.Must(t, os.Rename(u.path("old"), u.path("new")))

	u.run("backup restore ./new newest --target ./usb", 3, "framedb backup restore old-")
	advice := u.run("backup list ./new --target ./usb", 0, " newest --to ")
	u.run(strings.Join(testkit.RemedyArgs(t, advice, "framedb backup restore"), " "), 0)
	u.run("job run ./new"+countWords, 0, summary+"words 1 0 0 0")

	// Backups are never inputs.
	u.write("usb/a.txt", "one")
	u.run("job run ./usb"+countWords, 0, summary+"words 1 0 0 1")
}
