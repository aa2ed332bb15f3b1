//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// checkpointsVolume is a claim that all pods may write. Its argument is a directory of this machine.
const checkpointsVolume = `
apiVersion: v1
kind: PersistentVolume
metadata: {name: workers-checkpoints}
spec:
  capacity: {storage: 1Mi}
  accessModes: [ReadWriteMany]
  storageClassName: ""
  claimRef: {namespace: workers, name: checkpoints}
  hostPath: {path: %q}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: checkpoints, namespace: workers}
spec: {accessModes: [ReadWriteMany], storageClassName: "", resources: {requests: {storage: 1Mi}}}
`

const checkpointsPatch = `- target: {kind: Job}
  patch: |-
    - {op: add, path: /spec/template/spec/volumes/-, value: {name: checkpoints, persistentVolumeClaim: {claimName: checkpoints}}}
    - {op: add, path: /spec/template/spec/containers/0/volumeMounts/-, value: {name: checkpoints, mountPath: /checkpoints}}
    - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: CHECKPOINTS, value: /checkpoints}}
    - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: INPUTS, value: travel/inputs/}}
`

// TestCheckpointsGoFromALaptopToShardsToKubernetes runs one program in three places. Each gets further inputs, and
// must make exactly their calls.
func TestCheckpointsGoFromALaptopToShardsToKubernetes(t *testing.T) {
	program, err := os.ReadFile("testdata/travel.py")
	if err != nil {
		t.Fatal(err)
	}
	p := &project{t: t, dir: t.TempDir(), temporary: t.TempDir(), program: string(program)}

	p.runOnLaptop()
	p.runInShards()
	p.runInPods()
}

// project is a directory with the folders inputs and checkpoints. It is also its programs' home directory.
type project struct {
	t                       *testing.T
	dir, temporary, program string
	files                   int
	results                 []string
}

// addInputs adds texts and tables, and returns the calls that they need.
func (p *project) addInputs(count int) (calls []string) {
	for range count {
		p.files++
		text, table := fmt.Sprint("text", p.files), ""
		calls = append(calls, "files "+text, fmt.Sprintf("review files(%s)%[1]s", text))
		p.results = append(p.results, fmt.Sprintf("review(files(%s)%[1]s)", text))

		for i := range 5 {
			row := fmt.Sprintf("row%d.%d", p.files, i)
			table += fmt.Sprintf("{\"text\": %q}\n", row)
			calls = append(calls, "rows "+row, "judge rows("+row+")")
			p.results = append(p.results, "judge(rows("+row+"))")
		}

		writeFile(p.t, filepath.Join(p.dir, "inputs", text+".txt"), []byte(text))
		writeFile(p.t, filepath.Join(p.dir, "inputs", text+".jsonl"), []byte(table))
	}
	return calls
}

// run returns the output of a command that knows no agent.
func (p *project) run(env []string, name string, args ...string) string {
	cmd := exec.Command(name, args...)
	cmd.Dir = p.dir
	cmd.Env = append(env, "HOME="+p.dir, "TMPDIR="+p.temporary, "INPUTS=./inputs", "CHECKPOINTS=./checkpoints",
		"PATH="+filepath.Dir(os.Getenv("E2E_BINARY")), "PYTHONPATH="+os.Getenv("E2E_PACKAGES"))

	out, err := cmd.CombinedOutput()
	if err != nil {
		p.t.Errorf("%s %v: %v\n%s", name, env, err, out)
	}
	return string(out)
}

func (p *project) runProgram(env ...string) string {
	return p.run(env, filepath.Join(os.Getenv("E2E_PACKAGES"), "python/bin/python3"), "-uBc", p.program)
}

// expect compares the lines that begin with a word, in any order.
func (p *project) expect(printed, word string, want []string) {
	p.t.Helper()
	var got []string
	for line := range strings.Lines(printed) {
		if rest, found := strings.CutPrefix(strings.TrimSpace(line), word+" "); found {
			got = append(got, rest)
		}
	}

	slices.Sort(got)
	if want = slices.Sorted(slices.Values(want)); !slices.Equal(got, want) {
		p.t.Fatalf("got the %ss %q, want %q\n%s", word, got, want, printed)
	}
}

// moveTo copies the project without its files' times, and without any agent's data. As on another machine, the
// former inputs are gone.
func (p *project) moveTo(dir string) {
	output(p.t, "cp", "-r", filepath.Join(p.dir, "inputs"), filepath.Join(p.dir, "checkpoints"), dir)
	output(p.t, "rm", "-r", filepath.Join(p.dir, "inputs"))
	p.dir = dir
}

func (p *project) runOnLaptop() {
	data, err := os.MkdirTemp("/tmp", "laptop") // short, so that the agent's sockets are in it
	if err != nil {
		p.t.Fatal(err)
	}
	defer os.RemoveAll(data)
	defer p.run([]string{"XDG_DATA_HOME=" + data}, os.Getenv("E2E_BINARY"), "agent", "stop")

	calls := p.addInputs(4)
	printed := p.runProgram("XDG_DATA_HOME=" + data)
	p.expect(printed, "call", calls)
	p.expect(printed, "result", p.results)
}

// runInShards has the inputs, the checkpoints and the home directory on a FUSE mount.
func (p *project) runInShards() {
	mount := p.t.TempDir()
	output(p.t, "bindfs", p.t.TempDir(), mount)
	p.t.Cleanup(func() { output(p.t, "umount", mount) })

	p.moveTo(mount)
	calls := p.addInputs(9)

	var tasks sync.WaitGroup
	printed := make([]string, 3)
	for i := range printed {
		tasks.Go(func() { printed[i] = p.runProgram(fmt.Sprint("SHARD=", i)) })
	}
	tasks.Wait()
	p.expect(strings.Join(printed, ""), "call", calls)
	p.expect(p.runProgram("ONLY_READ=1"), "result", p.results)

	if left := output(p.t, "find", p.temporary, mount, "-mindepth", "1", "-maxdepth", "1", "-printf", "%f "); len(strings.Fields(string(left))) != 2 {
		p.t.Errorf("got %s in the home and temporary directories, want only inputs and checkpoints", left)
	}
}

func (p *project) runInPods() {
	t := p.t
	p.moveTo(t.TempDir())
	calls := p.addInputs(3)

	inPod(t, "node1", "bucket create travel --wait 2m", nil)
	t.Cleanup(func() { inPod(t, "node1", "bucket remove travel --yes", nil) })
	inputs, _ := filepath.Glob(filepath.Join(p.dir, "inputs", "*"))
	for _, path := range inputs {
		inPod(t, "node1", "object put travel/inputs/"+filepath.Base(path)+" -", output(t, "cat", path))
	}

	checkpoints := filepath.Join(p.dir, "checkpoints")
	output(t, "chown", "-R", "65532", checkpoints)
	createWorkersNamespace(t)
	must(t, "apply", "-f", file(t, fmt.Sprintf(checkpointsVolume, checkpoints)))
	t.Cleanup(func() { must(t, "delete", "persistentvolumes", "workers-checkpoints", "--wait=false") })

	printed := runJob(t, fmt.Sprintf(otherProgram, p.program)+checkpointsPatch)
	p.expect(printed, "call", calls)
	p.expect(printed, "result", slices.Repeat(p.results, 3))

	// The pods' answers go home too.
	p.expect(p.runProgram("ONLY_READ=1", "XDG_DATA_HOME=/proc"), "result", p.results)
}
