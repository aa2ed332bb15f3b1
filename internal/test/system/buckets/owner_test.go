package buckets

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// twoDeployments returns two single agents with the node name n1 and one disk. The first has filled a bucket.
func twoDeployments(t *testing.T, firstBinary string) (former, heir *agenttest.Agent) {
	t.Helper()
	former, heir = agenttest.NewDeployment(t, 1).Agents[0], agenttest.NewDeployment(t, 1).Agents[0]
	former.Binary, heir.Env = firstBinary, []string{"FRAMEDB_BODIES_DIR=" + former.BodiesDir()}

	former.StartReady()
	fillCorpus(former)
	heir.StartReady()
	return former, heir
}

// adoptAndPut lets an agent adopt the bucket, and store what the former one does not know.
func adoptAndPut(heir *agenttest.Agent) {
	heir.T.Helper()
	heir.AwaitOutput("bucket adopt corpus --size 3Gi", 0, "ready")
	agenttest.Must(heir.T, putCorpus(heir, "later-small", 100))
	agenttest.Must(heir.T, putCorpus(heir, "later-large", noiseSize))
}

func wantAllObjects(a *agenttest.Agent) {
	a.T.Helper()
	awaitCorpus(a)
	agenttest.Must(a.T, checkCorpus(a, "later-small", 100))
	agenttest.Must(a.T, checkCorpus(a, "later-large", noiseSize))
}

// wantDisplaced waits until an agent reports the adoption, and checks that it serves nothing.
func wantDisplaced(t *testing.T, a *agenttest.Agent) {
	t.Helper()
	a.AwaitOutput("status --check", 6, `node "n1" of another deployment has adopted the folder `+folderOfCorpus(a))

	wantRefusal(t, putCorpus(a, "refused", 100), "503", "has adopted")
	wantRefusal(t, checkCorpus(a, "large", noiseSize), "503", "has adopted")
}

// printedRemedy returns the arguments of a command that `status` advises, such as "bucket adopt".
func printedRemedy(a *agenttest.Agent, command string) string {
	a.T.Helper()
	status, _ := a.RunStatus()

	found := regexp.MustCompile(`framedb (` + command + ` \S+(?: --keep-data| --node \w+)*)`).FindStringSubmatch(strings.Join(strings.Fields(status), " "))
	if found == nil {
		a.T.Fatalf("got %s, want it to advise framedb %s", status, command)
	}
	return found[1]
}

// filesBelow returns the size and the time of each file and directory.
func filesBelow(t *testing.T, folder string) map[string]string {
	t.Helper()
	files := map[string]string{}

	agenttest.Must(t, filepath.Walk(folder, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			files[path] = fmt.Sprint(info.Size(), info.ModTime())
		}
		return err
	}))
	return files
}

func wantUnchanged(t *testing.T, folder string, before map[string]string) {
	t.Helper()
	if got := filesBelow(t, folder); !maps.Equal(got, before) {
		maps.DeleteFunc(got, func(path, state string) bool { return before[path] == state })
		t.Errorf("got changes in the folder, among them %v; want none", got)
	}
}

func wantDatabases(a *agenttest.Agent, want []int) {
	a.T.Helper()
	if got := a.PIDs("mariadb"); !slices.Equal(got, want) {
		a.T.Errorf("got the databases %v, want %v", got, want)
	}
}

func TestFormerAgentLeavesTheFolderOfARunningAdopterAlone(t *testing.T) {
	t.Parallel()
	former, heir := twoDeployments(t, agenttest.Binary())
	former.Kill() // its database goes on
	adoptAndPut(heir)
	databases := heir.PIDs("mariadb")

	former.StartReady()
	wantDisplaced(t, former)
	former.Framedb("bucket adopt corpus --rebuild", 4, "another agent serves")
	former.MustStop()
	wantDatabases(heir, databases)

	former.StartReady()
	former.Framedb("bucket remove corpus", 0)
	former.AwaitOutput("status --check", 0, "belongs to another agent")
	former.MustStop()

	wantDatabases(heir, databases)
	wantAllObjects(heir)
}

// Data format 7 leaves no claim in the folder.
func TestFormerAgentLeavesTheFolderOfAStoppedAdopterAlone(t *testing.T) {
	t.Parallel()
	eachRelease(t, checkStoppedAdopter)
}

func checkStoppedAdopter(t *testing.T, released string) {
	former, heir := twoDeployments(t, released)
	former.MustStop()
	adoptAndPut(heir)
	heir.MustStop()

	folder := folderOfCorpus(heir)
	before := filesBelow(t, folder)
	former.Binary = agenttest.Binary()
	former.StartReady()
	wantDisplaced(t, former)
	wantUnchanged(t, folder, before)

	// It takes the folder back with the adopter's objects and settings, and the roles change.
	former.Framedb(printedRemedy(former, "bucket adopt"), 0, "3Gi", "ready")
	wantAllObjects(former)
	former.MustStop()

	before = filesBelow(t, folder)
	heir.StartReady()
	wantDisplaced(t, heir)
	heir.Framedb("bucket remove corpus", 0)
	heir.MustStop()
	wantUnchanged(t, folder, before)

	former.StartReady()
	wantAllObjects(former)
}

// Without its lock file, the folder is like one on a shared disk whose locks do not reach other machines.
func TestFormerAgentThatWasFrozenGivesTheFolderUp(t *testing.T) {
	t.Parallel()
	former, heir := twoDeployments(t, agenttest.Binary())
	agenttest.Must(t, former.Signal(syscall.SIGSTOP))
	heir.Framedb("bucket adopt corpus", 4, "another agent serves")

	agenttest.Must(t, os.Remove(filepath.Join(folderOfCorpus(former), "lock")))
	adoptAndPut(heir)
	databases := heir.PIDs("mariadb")

	agenttest.Must(t, former.Signal(syscall.SIGCONT))
	wantDisplaced(t, former)
	former.Framedb(printedRemedy(former, "bucket remove"), 0)
	former.AwaitOutput("status --check", 0, "belongs to another agent")
	former.MustStop()

	wantDatabases(heir, databases)
	wantAllObjects(heir)
}

// A copy has been adopted and changed elsewhere, and replaces the original while that is served.
func TestAgentEndsItsDatabaseWhenAnAdoptedCopyReplacesItsFolder(t *testing.T) {
	t.Parallel()
	for engine, env := range map[string][]string{"mariadb": nil, "sqlite": {agenttest.WithoutMariaDB}} {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			testAdoptedCopyReplacesAFolder(t, env)
		})
	}
}

func testAdoptedCopyReplacesAFolder(t *testing.T, env []string) {
	former, heir := agenttest.NewDeployment(t, 1, env...).Agents[0], agenttest.NewDeployment(t, 1, env...).Agents[0]
	former.StartReady()
	fillCorpus(former)
	former.MustStop()
	folder := folderOfCorpus(former)
	copyFolder(t, folder, heir.BodiesDir())

	former.StartReady()
	heir.StartReady()
	adoptAndPut(heir)
	heir.MustStop()
	awaitCorpus(former)

	agenttest.Must(t, former.Signal(syscall.SIGSTOP))
	agenttest.Must(t, os.Rename(folder, filepath.Join(former.Dir, "original")))
	agenttest.Must(t, os.Rename(folderOfCorpus(heir), folder))
	agenttest.Must(t, former.Signal(syscall.SIGCONT))
	wantDisplaced(t, former)
	wantNoDatabase(former)

	former.Framedb(printedRemedy(former, "bucket adopt"), 0, "ready")
	wantAllObjects(former)
}

func TestCleanKeepsAFolderThatAnotherAgentHasAdopted(t *testing.T) {
	t.Parallel()
	former, heir := twoDeployments(t, agenttest.Binary())
	former.Framedb("bucket create own", 0)
	former.MustStop()
	adoptAndPut(heir)
	heir.MustStop()

	out, err := agenttest.Output(former.Command(t.Context(), agenttest.Binary(), "deploy", "clean", "--delete-buckets", former.Dir))
	agenttest.Must(t, err)
	agenttest.Must(t, agenttest.ContainsAll(string(out), "kept "+folderOfCorpus(heir), "another agent's"))
	if left, err := os.ReadDir(former.BodiesDir()); err != nil || len(left) != 1 {
		t.Errorf("got %v and %v, want only the adopted folder", left, err)
	}

	heir.StartReady()
	wantAllObjects(heir)
}
