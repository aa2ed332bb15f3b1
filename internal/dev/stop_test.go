package dev_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// withRunScripts returns a checkout that has the scripts of make run and make stop.
func withRunScripts(t *testing.T) checkout {
	c := checkout{t, t.TempDir()}
	if err := os.CopyFS(filepath.Join(c.dir, "internal/dev"), os.DirFS(".")); err != nil {
		t.Fatal(err)
	}
	return c
}

// wantShell runs commands with a FRAMEDB_RUN_DIR, and expects words in their output.
func (c checkout) wantShell(runDir, commands, words string) {
	c.t.Helper()
	cmd := c.command("bash", "-c", commands)
	cmd.Env = append(cmd.Env, "FRAMEDB_RUN_DIR="+runDir)
	if out, _ := cmd.CombinedOutput(); !strings.Contains(string(out), words) {
		c.t.Fatalf("%s: got %q, want %q", commands, out, words)
	}
}

func TestStopLeavesAFolderThatRunDidNotMake(t *testing.T) {
	c := withRunScripts(t)
	c.write("photos/one", "a photo")

	c.wantShell("photos", "internal/dev/stop.sh --delete; cat photos/one", "a photo")
	c.wantShell("photos", "internal/dev/run.sh", "set FRAMEDB_RUN_DIR to a new directory")
}

func TestStopEndsOnlyTheAgentOfItsCheckout(t *testing.T) {
	own, other, dir := withRunScripts(t), withRunScripts(t), filepath.Join(t.TempDir(), "run")

	// The scripts know an agent by its command line. This one waits for input until the test ends.
	agent := own.command("bash", "-c", `. internal/dev/env.sh; claim_data; echo $$ >"$pidfile"; echo; read -r`, "agent", "--dev", "--data-dir", dir)
	agent.Env = append(agent.Env, "FRAMEDB_RUN_DIR="+dir)
	input, _ := agent.StdinPipe()
	output, _ := agent.StdoutPipe()
	if err := agent.Start(); err != nil {
		t.Fatal(err)
	}
	defer agent.Wait()
	defer input.Close()
	output.Read(make([]byte, 1))

	other.wantShell(dir, "internal/dev/stop.sh", "no agent of this checkout is up")
	own.wantShell(dir, "internal/dev/stop.sh", "stopped")
}

func TestStopKeepsTheDataUnlessAsked(t *testing.T) {
	c := withRunScripts(t)
	c.wantShell("run", `. internal/dev/env.sh; claim_data; echo weights >run/model; internal/dev/stop.sh; claim_data && cat run/model`, "weights")
	c.wantShell("run", `internal/dev/stop.sh --delete; [ -e run ] || echo gone`, "gone")
}
