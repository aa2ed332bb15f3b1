package cli

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/objects"
)

// A limit on the size of files stands for the full disk. It holds for a whole process, so the
// command runs in a child.
func TestResumeStartsNoRunOnAFullDisk(t *testing.T) {
	const dirEnv = "FRAMEDB_TEST_FULL_DIR"
	if dir := os.Getenv(dirEnv); dir != "" {
		o := clitest.Fixture{API: newFakeAPI(t)}.Run(t, "ingest", "--source", "cam-1", dir, "--resume", filepath.Join(dir, "progress.json"))
		fmt.Print(o.Stderr)
		os.Exit(o.Code)
	}
	dir := files(t, map[string][]byte{"a.png": gray(1, 1)})
	child := exec.CommandContext(t.Context(), "sh", "-c", `ulimit -f 0 && exec "$@"`, "sh", os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), dirEnv+"="+dir)
	if out, err := child.CombinedOutput(); err == nil || !strings.Contains(string(out), "--resume: cannot write "+dir+"/progress.json: file too large") {
		t.Errorf("%v: %s", err, out)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("the directory has %v: %v", left, err)
	}
}

// finishedJob writes a video, and the progress file of a job that has sent it with the default
// settings. The text is spelled out, because files of earlier versions must still be accepted.
func finishedJob(t *testing.T) (video, progress, text string) {
	t.Helper()
	const mp4 = "\x00\x00\x00\x18ftypisom\x00\x00\x02\x00isomiso2avc1mp41"
	digest := objects.SumOf(fmt.Appendf(nil, "%q%d\n%s%s", "a.mp4", len(mp4), mp4, mp4))
	text = fmt.Sprintf(`{
  "format": 1,
  "options": {
    "source": "cam-1", "wait-for": "[]", "from": "0", "to": "0", "fps": "0", "keyframes": "false", "sizes": "[]",
    "pixels": "jpeg", "rotate": "0", "fit": "", "start": "", "size": "", "format": "auto"
  },
  "inputs": 1,
  "digest": "%s",
  "groups": ["detector"],
  "next": {"input": 1, "index": 0, "times": {"end": "2026-01-31T12:00:00Z", "begun": true}}
}`, digest)

	dir := files(t, map[string][]byte{"a.mp4": []byte(mp4), "progress.json": []byte(text)})
	return filepath.Join(dir, "a.mp4"), filepath.Join(dir, "progress.json"), text
}

func TestResumeRefusesOtherSettings(t *testing.T) {
	for flag, difference := range map[string]string{
		"--source=cam-2":               `--source "cam-1", not for "cam-2"`,
		"--wait-for=a,b":               `--wait-for "[]", not for "[a,b]"`,
		"--from=1:30":                  `--from "0", not for "90"`,
		"--to=2.5":                     `--to "0", not for "2.5"`,
		"--fps=5":                      `--fps "0", not for "5"`,
		"--keyframes":                  `--keyframes "false", not for "true"`,
		"--sizes=8x8,4x4":              `--sizes "[]", not for "[8x8,4x4]"`,
		"--pixels=bgr24":               `--pixels "jpeg", not for "bgr24"`,
		"--rotate=90":                  `--rotate "0", not for "90"`,
		"--fit=pad":                    `--fit "", not for "pad"`,
		"--start=2026-01-31T23:59:59Z": `--start "", not for "2026-01-31T23:59:59Z"`,
		"--size=8x8":                   `--size "", not for "8x8"`,
		"--shard=2/8":                  `--shard "", not for "2/8"`,
		"--format=images":              `--format "auto", not for "images"`,
	} {
		t.Run(flag, func(t *testing.T) {
			f := newFakeAPI(t)
			video, progress, text := finishedJob(t)

			o := clitest.Fixture{API: f}.Run(t, "ingest", "--source", "cam-1", video, "--resume", progress, flag)

			want := "was written for " + difference
			if o.Code != command.ExitUsage || !strings.Contains(o.Stderr, want) {
				t.Errorf("got exit %d and %q, want exit %d and %q", o.Code, o.Stderr, command.ExitUsage, want)
			}
			if calls := f.CallsWith("PUT /v1/runs/"); len(calls) > 0 {
				t.Errorf("got the requests %q, want no run", calls)
			}
			if got, err := os.ReadFile(progress); err != nil || string(got) != text {
				t.Errorf("got the progress file %q (%v), want it unchanged", got, err)
			}
		})
	}
}

func TestResumeAcceptsSettingsThatSendTheSameFrames(t *testing.T) {
	for _, flag := range []string{"--fps=0.0", "--from=0:00", "--ack=master", "--hwaccel=auto", "--recursive", "--window=8", "--include=*.mp4"} {
		t.Run(flag, func(t *testing.T) {
			f := newFakeAPI(t)
			video, progress, _ := finishedJob(t)

			o := clitest.Fixture{API: f}.Run(t, "ingest", "--source", "cam-1", video, "--resume", progress, flag)

			calls := f.CallsWith("PUT /v1/runs/cam-1")
			if len(calls) != 1 || !strings.Contains(calls[0], `["detector"]`) {
				t.Errorf("got the requests %q and %q, want a run for the group in the progress file", calls, o.Stderr)
			}
		})
	}
}

func TestIngestRefusesBadOptionsOfABatch(t *testing.T) {
	dir := files(t, map[string][]byte{"a.txt": nil})
	for flag, want := range map[string]string{
		"--shard=0/8":        "from 1/8 to 8/8",
		"--shard=9/8":        "from 1/8 to 8/8",
		"--shard=2":          "from 1/8 to 8/8",
		"--window=0":         "--window: 0 is out of range",
		"--window=5000":      "--window: 5000 is out of range",
		"--include=[":        `--include: "[" is not a pattern`,
		"--include=**/*.txt": "matches at any depth",
		"--include=*.pdf":    "--include: no file matches",
		"--size=1x1":         "--size: with --format data",
		"--fps=1":            "--fps applies to video files",
	} {
		o := clitest.Fixture{API: newFakeAPI(t)}.Run(t, "ingest", "--source", "docs", "--format", "data", dir, flag)
		if o.Code != command.ExitUsage || !strings.Contains(o.Stderr, want) {
			t.Errorf("%s: got exit %d and %q, want exit %d and %q", flag, o.Code, o.Stderr, command.ExitUsage, want)
		}
	}
}
