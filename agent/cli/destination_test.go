package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/storage"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/desttest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// runCommand runs a command line as a process, which has a stdout of its own.
func runCommand(t *testing.T, stdout io.Writer, args ...string) error {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), os.Args[0], args...)
	cmd.Env = append(os.Environ(), envAsCommand+"=1")
	cmd.Stdout, cmd.Stderr = stdout, &stderr

	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%w: %s", err, &stderr)
	}
	return nil
}

func expectContent(t *testing.T, got, want []byte) {
	t.Helper()
	if !bytes.Equal(got, want) {
		t.Errorf("got %d bytes (%.20q), want %d (%.20q)", len(got), got, len(want), want)
	}
}

// checkDestinations gives each kind of destination to a command, as its last argument.
func checkDestinations(t *testing.T, content []byte, args ...string) {
	get := func(t *testing.T, stdout io.Writer, name string) {
		t.Helper()
		desttest.Keeps(t, name)
		if err := runCommand(t, stdout, append(args, name)...); err != nil {
			t.Fatal(err)
		}
	}

	t.Run("device", func(t *testing.T) { get(t, io.Discard, desttest.Null(t)) })

	t.Run("full device", func(t *testing.T) {
		full := desttest.Full(t)
		desttest.Keeps(t, full)
		if err := runCommand(t, io.Discard, append(args, full)...); !strings.Contains(fmt.Sprint(err), "no space") {
			t.Errorf("got %v, want the device's error", err)
		}
	})

	t.Run("pipe", func(t *testing.T) {
		pipe, received := desttest.Pipe(t)
		get(t, io.Discard, pipe)
		expectContent(t, received(), content)
	})

	t.Run("stdout as a pipe", func(t *testing.T) {
		var out bytes.Buffer
		get(t, &out, desttest.Stdout(t))
		expectContent(t, out.Bytes(), content)
	})

	t.Run("stdout as a file", func(t *testing.T) {
		out, err := os.Create(filepath.Join(t.TempDir(), "out"))
		if err != nil {
			t.Fatal(err)
		}
		defer out.Close()

		out.WriteString("before")
		get(t, out, desttest.Stdout(t))
		out.WriteString("after")
		expectContent(t, read(t, out.Name()), fmt.Appendf(nil, "before%safter", content))
	})

	t.Run("link", func(t *testing.T) {
		file := clitest.Write(t, filepath.Join(t.TempDir(), "file"), []byte("former"))
		reader, err := os.Open(file)
		if err != nil {
			t.Fatal(err)
		}
		defer reader.Close()

		get(t, io.Discard, desttest.Link(t, file))
		expectContent(t, read(t, file), content)
		former, _ := io.ReadAll(reader)
		expectContent(t, former, []byte("former"))
	})

	t.Run("dangling link", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "file")
		get(t, io.Discard, desttest.Link(t, file))
		expectContent(t, read(t, file), content)
	})
}

func startObjects(t *testing.T) objectFixture {
	a := apitest.StartRemote(t)
	a.Cluster("hot", redistest.StartCluster(t, 1))
	return objectFixture{T: t, addr: a.URL}
}

func TestObjectGetWritesToEachDestination(t *testing.T) {
	t.Parallel()
	s, content := startObjects(t), randomBytes(1, 200<<10) // more than a pipe holds
	s.ok("put", "hot/o", clitest.Write(t, filepath.Join(t.TempDir(), "o"), content))

	checkDestinations(t, content, "--addr", s.addr, "object", "get", "hot/o")
}

func TestFrameGetWritesToEachDestination(t *testing.T) {
	t.Parallel()
	f, content := newFakeAPI(t), randomBytes(1, 200<<10)
	f.On("GET /v1/frames/cam-1/k", func(w http.ResponseWriter, _ *http.Request) { w.Write(content) })

	checkDestinations(t, content, "--addr", f.URL, "frame", "get", "cam-1", "k", "--out")
}

func TestFrameGetKeepsAFilePrivate(t *testing.T) {
	t.Parallel()
	f, file := newFakeAPI(t), clitest.Write(t, filepath.Join(t.TempDir(), "file"), nil)
	f.On("GET /v1/frames/cam-1/k", func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("frame")) })

	o := clitest.Fixture{API: f}.Run(t, "frame", "get", "cam-1", "k", "--out", file)
	if info, err := os.Stat(file); o.Code != 0 || err != nil || info.Mode() != 0o600 {
		t.Errorf("got exit %d (%s) and %v (%v), want mode 0600", o.Code, o.Stderr, info, err)
	}
}

func TestFrameGetWritesAFileThatItCannotReplace(t *testing.T) {
	t.Parallel()
	f, file := newFakeAPI(t), filepath.Join(t.TempDir(), strings.Repeat("n", storage.MaxName))
	f.On("GET /v1/frames/cam-1/k", func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("frame")) })

	clitest.Fixture{API: f}.Run(t, "frame", "get", "cam-1", "k", "--out", file)
	expectContent(t, read(t, file), []byte("frame"))
}

func TestObjectGetKeepsKeysInTheirDirectory(t *testing.T) {
	t.Parallel()
	s := startObjects(t)

	for way, count := range map[string]int{"single": 4, "tar": 4 * storage.ShortestTar} {
		t.Run(way, func(t *testing.T) {
			s, source, dir := objectFixture{T: t, addr: s.addr}, t.TempDir(), t.TempDir()
			for i := range count {
				clitest.Write(t, filepath.Join(source, fmt.Sprintf("%02d", i)), []byte("stored"))
			}
			s.ok("put", "hot/"+way+"/", source)

			outside := clitest.Write(t, filepath.Join(t.TempDir(), "file"), []byte("former"))
			pipe, received := desttest.Pipe(t)
			err := errors.Join(
				os.Rename(desttest.Null(t), dir+"/00"),
				os.Symlink(pipe, dir+"/01"),
				os.Symlink(outside, dir+"/02"),
				os.Symlink(outside+".missing", dir+"/03"),
			)
			if err != nil {
				t.Fatal(err)
			}
			desttest.Keeps(t, dir+"/00", dir+"/01")

			o := s.run("get", "hot/"+way+"/", dir)
			if o.Code == 0 || !strings.Contains(o.Stderr, fmt.Sprintf("2 of %d objects failed", count)) {
				t.Errorf("got exit %d with %q, want the device and the pipe refused", o.Code, o.Stderr)
			}
			for i := 2; i < count; i++ {
				expectContent(t, read(t, fmt.Sprintf("%s/%02d", dir, i)), []byte("stored"))
			}

			expectContent(t, received(), nil)
			expectContent(t, read(t, outside), []byte("former"))
			if files, _ := os.ReadDir(filepath.Dir(outside)); len(files) != 1 {
				t.Errorf("got %v outside, want only the former file", files)
			}
		})
	}
}

func TestObjectGetCreatesTheDirectoryOfADanglingLink(t *testing.T) {
	t.Parallel()
	s, dir := startObjects(t), filepath.Join(t.TempDir(), "new")
	s.ok("put", "hot/folder/o", clitest.Write(t, filepath.Join(t.TempDir(), "o"), []byte("stored")))

	s.ok("get", "hot/folder/", desttest.Link(t, dir)+"/")
	expectContent(t, read(t, filepath.Join(dir, "o")), []byte("stored"))
}
