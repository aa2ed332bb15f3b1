package clocktest

import (
	_ "embed"
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// envFile names the file with the offset: eight bytes that count seconds.
const envFile = "CLOCKTEST_FILE"

//go:embed testdata/preload.c
var preloadSource string

// Clock is the wall clock of one node.
type Clock struct {
	// Env has the variables for the node's agent, whose TestMain must call [Follow].
	Env []string

	t    testing.TB
	file *os.File
}

// New returns a clock that is right.
func New(t testing.TB) *Clock {
	t.Helper()
	dir := t.TempDir()
	file, err := os.Create(filepath.Join(dir, "offset"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })

	library := filepath.Join(dir, "preload.so")
	compile := exec.Command("cc", "-shared", "-fPIC", "-o", library, "-x", "c", "-")
	compile.Stdin = strings.NewReader(preloadSource)
	if out, err := compile.CombinedOutput(); err != nil {
		t.Fatalf("cc: %v\n%s", err, out)
	}

	server, err := exec.LookPath("redis-server")
	if err != nil {
		t.Fatal(err)
	}

	// The agent passes no variables to Redis. Another process must write the script: a child that this
	// one forks meanwhile would keep it open, and so busy.
	redis := filepath.Join(dir, "redis-server")
	script := fmt.Sprintf("#!/bin/sh\nexport %s='%s' LD_PRELOAD='%s'\nexec '%s' \"$@\"\n", envFile, file.Name(), library, server)
	if out, err := exec.Command("sh", "-c", `printf %s "$1" >"$2" && chmod +x "$2"`, "sh", script, redis).CombinedOutput(); err != nil {
		t.Fatalf("sh: %v\n%s", err, out)
	}

	c := &Clock{t: t, file: file, Env: []string{envFile + "=" + file.Name(), "FRAMEDB_REDIS_SERVER=" + redis, "FRAMEDB_REDIS_SENTINEL=" + redis}}
	c.Set(0)
	return c
}

// Set makes the clock jump, so that it is ahead of the machine's by these whole seconds.
func (c *Clock) Set(ahead time.Duration) {
	c.t.Helper()
	if _, err := c.file.WriteAt(binary.NativeEndian.AppendUint64(nil, uint64(ahead/time.Second)), 0); err != nil {
		c.t.Fatal(err)
	}
}

// Follow gives this process the clock of its [Clock.Env], if it has one.
func Follow() error {
	path := os.Getenv(envFile)
	if path == "" {
		return nil
	}

	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()

	offset, err := syscall.Mmap(int(file.Fd()), 0, 8, syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		return err
	}

	shiftClock(&offset[0])
	return nil
}

// shiftClock makes the runtime add the seconds at this address to the wall clock. They must not
// lie on the heap.
func shiftClock(seconds *byte)
