package consumers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/picturetest"
)

// batch is a source with a working directory, which has the folder corpus.
type batch struct {
	*fixture
	t      *testing.T
	source string
	dir    string
	binary string
}

func (fx *fixture) batch(t *testing.T, source string, isLocal bool) *batch {
	metadata := fmt.Appendf(nil, `{"groups":true,"ref_count":1,"local_source":%t}`, isLocal)
	_, err := fx.db.Client().CreateMapping(t.Context(), wire.SourceID(source), wire.CreateMapping{NodeTag: "tag-0", Metadata: metadata})
	must(t, err)
	return &batch{fx, t, source, t.TempDir(), agenttest.Binary()}
}

// contents has the text of each file, by its name.
type contents map[string]string

func (b *batch) write(files contents) {
	for name, text := range files {
		path := filepath.Join(b.dir, "corpus", name)
		must(b.t, os.MkdirAll(filepath.Dir(path), 0o700))
		must(b.t, os.WriteFile(path, []byte(text), 0o600))
	}
}

// program is a framedb command in the background.
type program struct {
	cmd    *exec.Cmd
	log    string // the path of its output
	exited context.Context
}

func (b *batch) start(line string, more ...string) *program {
	log, err := os.CreateTemp(b.dir, "log")
	must(b.t, err)
	defer log.Close()

	connection := []string{"--addr", b.agents[0].SocketAddr(), "--timeout", testkit.PollTimeout.String()}
	cmd := exec.Command(b.binary, slices.Concat(strings.Fields(line), more, connection)...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = b.dir, agenttest.Environ(), log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(b.t, cmd.Start())

	exited, noteExit := context.WithCancel(context.Background())
	go func() {
		cmd.Wait()
		noteExit()
	}()

	p := &program{cmd, log.Name(), exited}
	b.t.Cleanup(func() {
		p.kill()
		if b.t.Failed() {
			b.t.Logf("%s: %s", line, p.output())
		}
	})
	return p
}

func (p *program) hasExited() bool { return p.exited.Err() != nil }

func (p *program) kill() {
	p.cmd.Process.Kill()
	<-p.exited.Done()
}

// output returns what the program has printed, with single spaces between the words.
func (p *program) output() string {
	text, _ := os.ReadFile(p.log)
	return strings.Join(strings.Fields(string(text)), " ")
}

func (b *batch) wantExit(p *program, code int, texts ...string) {
	b.t.Helper()
	testkit.Until(b.t, "the program has exited", testkit.Holds(p.hasExited))
	if got := p.cmd.ProcessState.ExitCode(); got != code {
		b.t.Fatalf("got exit %d and %q, want exit %d", got, p.output(), code)
	}
	for _, text := range texts {
		if !strings.Contains(p.output(), text) {
			b.t.Fatalf("got %q, want %q in it", p.output(), text)
		}
	}
}

// deliver runs ingest with a consumer that rejects the text "bad", and checks which files it gets.
func (b *batch) deliver(args string, want contents, code int, texts ...string) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.t.Context(), testkit.PollTimeout)
	defer cancel()
	c, err := b.db.Consume(ctx, client.Consume{Sources: []string{b.source}, Group: wire.GroupName(b.source), UntilEnd: true})
	must(b.t, err)
	defer c.Close()

	writer := b.start("ingest --source " + b.source + " " + args)
	got := contents{}
	for f, err := range c.All() {
		if code != 0 && errors.Is(err, client.ErrRunFailed) {
			break
		}
		must(b.t, err)

		got[fileOf(b.t, f.Meta)] = string(f.Data)
		if string(f.Data) == "bad" {
			must(b.t, f.NackAfter(ctx, 0))
		}
	}

	b.wantExit(writer, code, texts...)
	if !maps.Equal(got, want) {
		b.t.Fatalf("got the files %q, want %q", got, want)
	}

	c.Close()
	(&camera{b.fixture, b.t, b.source}).awaitNoConsumer()
}

func fileOf(t *testing.T, meta []byte) string {
	var fields struct{ File string }
	must(t, json.Unmarshal(meta, &fields))
	return fields.File
}

func TestBatchSendsWhatIsNotDone(t *testing.T) {
	testkit.Gate(t)
	t.Parallel()
	fx := newFixture(t, 1)
	for name, test := range map[string]func(*batch){
		"files": batchOfFiles, "local": batchWithoutResume, "objects": batchOfObjects, "released": batchOfRelease,
	} {
		t.Run(name, func(t *testing.T) { test(fx.batch(t, name, name == "local")) })
	}
}

func batchOfFiles(b *batch) {
	const args = "--format data -r --include *.txt --resume progress.json corpus"
	files := contents{"a.txt": "one", "empty.txt": "", "deep/\x1b[2J\n.txt": "bad", "z.txt": "P5 2 2 255 "}
	b.write(files)
	b.write(contents{"other.pdf": "x", "huge.txt": ""})
	must(b.t, os.Truncate(b.dir+"/corpus/huge.txt", wire.MaxFrame+1))
	must(b.t, os.Symlink("target", b.dir+"/corpus/link.txt"))
	b.deliver(args, files, 1, `corpus/deep/\x1b[2J\n.txt: failed in group files`, "huge.txt: it is larger", "link.txt: no such file", "files 6 4 3 3 0")

	files = contents{"a.txt": "changed", "huge.txt": "small", "new.txt": "new", "link.txt": "found", "deep/\x1b[2J\n.txt": "good"}
	b.write(files)
	b.deliver(args, files, 0, "2 of 7 files finished", "files 7 5 7 0 0")
	b.deliver(args, nil, 0, "all files are finished")
}

func batchWithoutResume(b *batch) {
	files := contents{"a": "", "b": "text", "c": "bad"}
	b.write(files)
	b.write(contents{"deep/d": "x", ".hidden": "x"})
	b.deliver("--format data corpus", files, 1, "corpus/c: failed in group local", "deep: it is a directory, whose files", ".hidden: it is hidden")
}

func batchOfObjects(b *batch) {
	cluster, err := b.db.Client().Cluster(b.t.Context(), "c")
	must(b.t, err)
	store, err := b.db.Client().Objects(b.t.Context(), cluster.Status.Master)
	must(b.t, err)
	put := func(files contents) contents {
		for name, text := range files {
			_, err := store.Put(b.t.Context(), objects.Key("corpus/"+name), strings.NewReader(text), objects.PutOptions{})
			must(b.t, err)
		}
		return files
	}

	args := fmt.Sprintf("--format data -r --include *.txt --shard 1/1 --resume progress.json --objects %s/corpus/", cluster.Status.Master)
	put(contents{"other.pdf": "x"})
	b.deliver(args, put(contents{"a.txt": "one", "b.txt": "bad", "deep/empty.txt": ""}), 1, "corpus/b.txt: failed in group objects")
	b.deliver(args, put(contents{"a.txt": "two", "b.txt": "bad", "new.txt": "new"}), 1, "1 of 4 files finished")
}

// batchOfRelease resumes from the progress file of the latest release.
func batchOfRelease(b *batch) {
	const args = "--resume progress.json corpus"
	picture := string(picturetest.JPEG(8, 8))
	b.write(contents{"a.jpg": picture})
	_, b.binary = agenttest.Release(b.t)
	b.deliver(args, contents{"a.jpg": picture}, 0)

	b.binary = agenttest.Binary()
	b.deliver(args, nil, 0, "all files are finished")
	b.write(contents{"b.jpg": picture})
	b.deliver(args, contents{"b.jpg": picture}, 0)
}
