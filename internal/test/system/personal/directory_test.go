package personal

import (
	"errors"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

const (
	countWords = " words --content-type application/json -- wc -w"
	// summary precedes the job's name, and its counts: done, left, failed and stored now.
	summary = "STORED NOW "
)

func TestDirectoryKeepsItsResults(t *testing.T) {
	t.Parallel()
	u := newUser(t, "data")
	u.write("docs/a.txt", "one")
	u.write("docs/d/b.txt", "two words")

	u.run("job run ./docs"+countWords, 0, summary+"words 2 0 0 2")
	u.run("agent stop", 0, "has stopped")
	u.run("agent stop", 0, "is not running")

	// Each spelling of the path means the same directory.
	agenttest.Must(t, os.Symlink("docs/d", u.path("alias")))
	u.run("job run ./alias/.."+countWords, 0, summary+"words 2 0 0 0")
	u.run("job results ~/docs/ words", 0, `{"key":"a.txt","value":1} {"key":"d/b.txt","value":2}`)
	u.run("job list "+u.path("docs"), 0, "words "+u.path("docs")+" 1 2 0 0")

	// A subdirectory has results of its own.
	u.run("job run ./docs/d"+countWords, 0, summary+"words 1 0 0 1")

	u.write("picky", "#!/bin/sh\necho \"$FRAMEDB_KEY\"; test \"$FRAMEDB_KEY\" = d/b.txt")
	u.run("job run ./docs picky --content-type text/plain -- ./picky", 1, `"a.txt": `, "job status "+u.path("docs")+" picky")
	u.run("job results ./docs picky", 0, `{"key":"d/b.txt","value":"d/b.txt\n"}`)
	u.run("job status ./docs picky", 0, "CAUSE a.txt ")
	u.run("job retry ./docs picky", 0, "1 failed object")
	u.run("job prune ./docs picky", 0, "deleted 0 results")
	u.run("job remove ./docs picky", 0, "is removed, with 1 result")
}

func TestDirectoryThatHasMovedKeepsItsResults(t *testing.T) {
	t.Parallel()
	u := newUser(t, "data")
	u.write("old/a.txt", "one")
	u.run("job run ./old"+countWords, 0)

	agenttest.Must(t, os.Rename(u.path("old"), u.path("new")))
	u.run("job run ./old"+countWords, 3, "does not exist")
	u.run("job results ./old words", 0, `"a.txt"`)
	u.run("job results ./new words", 3, "framedb job move OLD NEW")
	u.run("job move ./other ./new", 3, "no job has run on")

	u.run("job move ./old ./new", 0)
	u.run("job run ./new"+countWords, 0, summary+"words 1 0 0 0")

	// Another directory at the former path gets another bucket.
	u.write("old/b.txt", "two words")
	u.run("job run ./old"+countWords, 0, summary+"words 1 0 0 1")
	u.run("job move ./old ./new", 4, "framedb --addr personal bucket remove old-")
	u.run("job results ./new words", 0, `{"key":"a.txt","value":1}`)
}

func TestDirectoryThatHasMovedIsFoundByItsFirstRun(t *testing.T) {
	t.Parallel()
	u := newUser(t, "data")
	u.write("old/a.txt", "one")
	u.write("unrelated/a.txt", "two")
	u.run("job run ./old"+countWords, 0)
	agenttest.Must(t, os.Rename(u.path("old"), u.path("new")))

	for _, command := range []string{"job run ./unrelated" + countWords, "job run ./new other -- false"} {
		if out, _ := u.try(command, 0); strings.Contains(out, "have results under") {
			t.Errorf("%s: got %q, want no warning", command, out)
		}
	}

	warning := u.run("job run ./new"+countWords, 0, "these files have results under "+u.path("old"))
	u.run(regexp.MustCompile(`job remove \S+ words`).FindString(warning), 0)
	u.run(regexp.MustCompile(`job move \S+ [^\s"]+`).FindString(warning), 0)
	u.run("job run ./new"+countWords, 0, summary+"words 1 0 0 0")
}

func TestDirectoryFollowsItsRenamedParent(t *testing.T) {
	t.Parallel()
	u := newUser(t, "data")
	for _, dir := range []string{"old/a", "old/deep/b", "old/gone", "older"} {
		u.write(dir+"/a.json", dir)
		u.run("job run ./"+dir+countWords, 0)
	}
	agenttest.Must(t, os.RemoveAll(u.path("old/gone")))
	agenttest.Must(t, os.Rename(u.path("old"), u.path("new")))
	agenttest.Must(t, os.Symlink("new", u.path("old")))
	u.write("new/er/a.json", "it is not the directory older")

	u.run("job move ./old ./new", 0)
	for _, dir := range []string{"new/a", "new/deep/b", "older"} {
		u.run("job run ./"+dir+countWords, 0, summary+"words 1 0 0 0")
	}
	u.run("job move ./older ./new/a", 4, "has a bucket of its own")
}

func TestDirectoryThatWasReplacedIsAcceptedByThePrintedCommand(t *testing.T) {
	t.Parallel()
	u := newUser(t, "data")
	u.write("docs/a.txt", "one")
	u.run("job run ./docs"+countWords, 0)

	agenttest.Must(t, os.Rename(u.path("docs"), u.path("former")))
	u.write("docs/b.txt", "two words")

	bucket := regexp.MustCompile(`docs-\w{8}`).FindString(u.run("bucket list --addr personal", 0))
	refusal := u.run("bucket scan --addr personal "+bucket, 5, "its mount may be missing")
	testkit.Eventually(t, func() error {
		_, err := u.try("status --addr personal", 0, " --addr personal")
		return err
	})

	u.run(regexp.MustCompile(`bucket scan \S+ --force( --addr \w+)?`).FindString(refusal), 0)
	u.run("job run ./docs"+countWords, 0, summary+"words 1 0 0 1")
}

func TestDirectoryAroundTheAgentLeavesItsDataOut(t *testing.T) {
	t.Parallel()
	u := newUser(t, "data")
	u.write("a.txt", "one")

	u.run("job run ~"+countWords, 0, summary+"words 1 0 0 1")
	u.run("job run ./data/framedb/bin"+countWords, 2, "cannot be linked")
}

func TestDirectoryErrorsNameTheRemedy(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t)
	u := newUser(t, "data")
	u.write("photos/a.txt", "one")
	u.write("Photos/a.txt", "one")

	u.env = append(u.env, "FRAMEDB_ADDR=unix://"+u.path("nobody.sock"))
	u.run("job run photos"+countWords, 5, "give ./photos", "--addr personal")
	u.run("job run Photos"+countWords, 2, "give ./Photos")

	u.env = append(u.env, "FRAMEDB_ADDR="+a.SocketAddr())
	u.run("job run photos"+countWords, 3, "give ./photos")
	u.run("job status photos words", 3, "give ./photos")
	u.run("job run photos/a.txt"+countWords, 3, "give ./photos/a.txt")
	u.run("job run ./photos/a.txt ./photos/b.txt"+countWords, 2, "put a pattern in quotes")
	u.run("job run ./photos a.b -- cat", 2, "job name")

	// A named agent keeps its rule for origins: one for development grants them only on its socket.
	body := `{"path":"` + u.path("photos") + `","file_id":"1:1"}`
	refusal := request(t, &http.Transport{DisableKeepAlives: true}, "POST", "http://"+a.Addr()+"/v1/directories", "", body)
	agenttest.Must(t, agenttest.ContainsAll(refusal, "400", "is not below an origin", "framedb bucket link"))

	if pids := u.agents(); len(pids) > 0 {
		t.Errorf("got the personal agents %v, want none", pids)
	}
}

func TestDirectoryMustBeTheOneThatTheAgentSees(t *testing.T) {
	t.Parallel()
	u := newUser(t, "data")
	u.write("photos/a.txt", "one")
	a := agenttest.Start(t, "FRAMEDB_ORIGINS="+u.path("photos"))

	c, err := client.New(client.Config{Addrs: []string{a.SocketAddr()}})
	agenttest.Must(t, err)
	defer c.Close()

	// A program in a container has another directory at this path.
	wantRefusal := func(method, query, body string) {
		t.Helper()
		if got := request(t, c.Transport(), method, "http://agent/v1/directories"+query, "", body); !strings.Contains(got, "sees another directory") {
			t.Errorf("%s: got %s, want a refusal", method, got)
		}
	}

	wantRefusal("POST", "", `{"path":"`+u.path("photos")+`","file_id":"1:1"}`)
	if _, err := c.FindDirectory(t.Context(), u.path("photos")); !errors.Is(err, wire.ErrNotFound) {
		t.Errorf("got %v after the refusal, want no bucket", err)
	}

	u.env = append(u.env, "FRAMEDB_SOCKET="+strings.TrimPrefix(a.SocketAddr(), "unix://"))
	u.run("job run ./photos"+countWords, 0, summary+"words 1 0 0 1")
	wantRefusal("GET", "?file_id=1:1&path="+u.path("photos"), "")
}

func TestDirectoryResultsNameTheirMissingFiles(t *testing.T) {
	t.Parallel()
	u := newUser(t, "data")
	u.write("docs/a.txt", "one")
	u.run("job run ./docs"+countWords, 0)

	agenttest.Must(t, os.Remove(u.path("docs/a.txt")))
	u.run("job results ./docs words", 0, "are left out (1): --missing-inputs")
	u.run("job results ./docs words -o csv --missing-inputs", 0, "a.txt,1")

	out, err := os.Create(u.path("docs/words.csv"))
	agenttest.Must(t, err)
	defer out.Close()

	var refusal strings.Builder
	redirected := u.command("job results ./docs words -o csv")
	redirected.Stdout, redirected.Stderr = out, &refusal
	if err := redirected.Run(); redirected.ProcessState.ExitCode() != 4 {
		t.Errorf("got %v for an output among the inputs, want the exit code 4", err)
	}
	agenttest.Must(t, agenttest.ContainsAll(refusal.String(), "--exclude words.csv"))
}
