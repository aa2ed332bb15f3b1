package galera

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/fstest"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/wire"
)

func must(t rapid.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newDir returns a member's directory whose database has these files.
func newDir(t testing.TB, files map[string]string) Dir {
	dir, tree := Dir(t.TempDir()), fstest.MapFS{dataName: {Mode: fs.ModeDir}}
	for name, content := range files {
		tree[dataName+"/"+name] = &fstest.MapFile{Data: []byte(content)}
	}

	must(t, os.CopyFS(string(dir), tree))
	return dir
}

func filesOf(t *testing.T, dir Dir) map[string]string { return filesIn(t, dir.join(dataName)) }

func filesIn(t *testing.T, path string) map[string]string {
	files, data := map[string]string{}, os.DirFS(path)
	must(t, fs.WalkDir(data, ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			content, _ := fs.ReadFile(data, name)
			files[name] = string(content)
		}
		return err
	}))
	return files
}

func TestFullCopyReplacesTheDatabaseAndNeverLooksCompleteWhenCut(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		database := rapid.MapOfN(rapid.StringMatching(`(db/)?[a-c]{1,3}\.ibd`), rapid.String(), 0, 3).Draw(r, "files")
		donated := maps.Clone(database)
		donated[ticketName], donated[grastateName] = "the donor's", "the donor's"

		var archive bytes.Buffer
		must(r, newDir(t, donated).writeDatabase(t.Context(), &archive))
		former := map[string]string{"old/table.ibd": "old", ticketName: `{"ticket":"own","era":4}`, grastateName: "own"}
		joiner := newDir(t, former)

		// The end marker takes one block, and two empty ones follow it.
		whole := archive.Len() - 2*512
		length := rapid.OneOf(rapid.Just(whole), rapid.IntRange(0, whole)).Draw(r, "length")
		err := joiner.replaceDatabase(io.LimitReader(&archive, int64(length)))

		want, wantAside := former, []map[string]string(nil)
		if length == whole {
			want, wantAside = database, []map[string]string{former}
			want[grastateName] = "own"
			delete(former, grastateName)
		}
		if got := filesOf(t, joiner); (err == nil) != (length == whole) || !maps.Equal(got, want) {
			r.Fatalf("got %v and %q from %d of %d bytes, want %q", err, got, length, whole, want)
		}

		var aside []map[string]string
		paths, _ := filepath.Glob(joiner.join("data.*"))
		for _, path := range paths {
			aside = append(aside, filesIn(t, path))
		}
		if !reflect.DeepEqual(aside, wantAside) {
			r.Fatalf("got %q beside the database, want %q", aside, wantAside)
		}
	})
}

// unsyncedCounter notes the most bytes that one sync has had to write.
type unsyncedCounter struct{ now, most int }

func (c *unsyncedCounter) Write(p []byte) (int, error) {
	c.now += len(p)
	return len(p), nil
}

func (c *unsyncedCounter) Sync() error {
	c.now, c.most = 0, max(c.most, c.now)
	return nil
}

func TestFullCopySyncsWhileItReceives(t *testing.T) {
	var file unsyncedCounter
	must(t, copySyncing(&file, bytes.NewReader(make([]byte, 2*syncEvery+1))))
	if file.most != syncEvery || file.now != 0 {
		t.Errorf("got a sync of %d bytes, and %d left, want %d and none", file.most, file.now, syncEvery)
	}
}

func TestDonorNamesCannotBeConfused(t *testing.T) {
	long := wire.NodeName(strings.Repeat("gpu", 20))
	for _, nodes := range [][2]wire.NodeName{{"gpu1", "gpu10"}, {"gpu", "gpu-1"}, {long + "1", long + "2"}} {
		option := func(o Options, name string) string {
			_, value, _ := strings.Cut(strings.Join(o.Lines(Folder{}, &Server{}), "\n"), name+"=")
			value, _, _ = strings.Cut(value, "\n")
			return strings.Trim(value, `",`)
		}

		donor := option(Options{Donors: nodes[:1]}, "wsrep_sst_donor")
		meant, other := option(Options{Node: nodes[0]}, "wsrep_node_name"), option(Options{Node: nodes[1]}, "wsrep_node_name")
		if donor != meant || strings.HasPrefix(other, donor) || len(meant) > 31 {
			t.Errorf("got the donor %q for %q and %q, want a short name that matches only the first", donor, meant, other)
		}
	}
}

func TestJoinerTakesOnlyADonorWithItsCertificate(t *testing.T) {
	joiner, donor, stranger := newDir(t, map[string]string{ticketName: "own"}), newDir(t, nil), newDir(t, nil)
	for _, dirs := range [][]Dir{{joiner, donor}, {stranger}} {
		certificate, err := NewCertificate()
		must(t, err)
		for _, dir := range dirs {
			must(t, dir.WriteCertificate(certificate))
		}
	}

	free, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	address := free.Addr().String()
	free.Close()
	args := func(role string, dir Dir) []string {
		return []string{"--role", role, "--address", address, "--datadir", dir.join(dataName) + "/", "--parent", fmt.Sprint(os.Getpid()),
			"--gtid", "history:7", "--gtid-domain-id", "0", "--bypass"}
	}

	protocol, server := io.Pipe()
	go func() { server.CloseWithError(Transfer(t.Context(), args("joiner", joiner), server)) }()
	lines := bufio.NewReader(protocol)
	if line, err := lines.ReadString('\n'); line != "ready "+address+"\n" {
		t.Fatalf("got %q and %v, want that the joiner is ready", line, err)
	}

	config, err := stranger.tlsConfig()
	must(t, err)
	config.InsecureSkipVerify = true
	if conn, err := tls.Dial("tcp", address, config); err == nil {
		fmt.Fprintln(conn, kindFull, "another:1 0")
		io.Copy(io.Discard, conn)
		conn.Close()
	}

	var told strings.Builder
	must(t, Transfer(t.Context(), args("donor", donor), &told))
	rest, err := io.ReadAll(lines)
	if string(rest) != "history:7 0\n" || err != nil || filesOf(t, joiner)[ticketName] != "own" {
		t.Errorf("got %q and %v from the joiner, want the donor's position, and its ticket kept", rest, err)
	}
	if want := "continue\ndone history:7 0\n"; told.String() != want {
		t.Errorf("got %q from the donor, want %q", &told, want)
	}
}

// flushingServer plays the server of a donor, and counts how often it has had to stop its writes.
type flushingServer struct {
	dir     Dir
	flushes int
}

func (s *flushingServer) Write(line []byte) (int, error) {
	if string(line) != "flush tables\n" {
		return len(line), nil
	}

	s.flushes++
	return len(line), os.WriteFile(s.dir.join(dataName, flushedName), []byte("history:7 0"), 0o600)
}

func TestDonorNotesItsBadPageAndPausesForNoSecondCopy(t *testing.T) {
	table := newTable(3)
	table[pageSize+5000] ^= 1
	donor := newDir(t, map[string]string{tableName: string(table)})

	certificate, err := NewCertificate()
	must(t, err)
	must(t, donor.WriteCertificate(certificate))
	config, err := donor.tlsConfig()
	must(t, err)

	joiner, err := tls.Listen("tcp", "127.0.0.1:0", config)
	must(t, err)
	defer joiner.Close()
	go func() {
		for conn, err := joiner.Accept(); err == nil; conn, err = joiner.Accept() {
			io.Copy(io.Discard, conn)
			conn.Close()
		}
	}()

	server := &flushingServer{dir: donor}
	for range 2 {
		donation := transfer{dir: donor, address: joiner.Addr().String(), server: server}
		if err := donation.donate(t.Context()); !isDamage(err) || donor.Damage() == "" || server.flushes != 1 {
			t.Fatalf("got %v and the note %q after %d pauses, want noted damage after one", err, donor.Damage(), server.flushes)
		}
	}
}

func TestSetAsideKeepsOnlyADatabaseWithATicket(t *testing.T) {
	incomplete, complete := newDir(t, map[string]string{"ibdata1": "x"}), newDir(t, map[string]string{"ibdata1": "x"})
	must(t, complete.WriteTicket(Ticket{Ticket: "t", Era: 4}))
	unreadable := newDir(t, map[string]string{"ibdata1": "x", ticketName: "{"})

	for dir, want := range map[Dir]bool{incomplete: false, complete: true, unreadable: true} {
		must(t, dir.SetAside())
		if kept, err := dir.DeleteSetAside(func(era uint64) bool { return era > 4 }); kept != want || err != nil {
			t.Errorf("got kept: %v and %v, want %v", kept, err, want)
		}

		_, err := dir.DeleteSetAside(func(uint64) bool { return true })
		if left, _ := os.ReadDir(string(dir)); len(left) > 0 || err != nil {
			t.Errorf("got %v and %v, want an empty directory", left, err)
		}
	}
}

func TestParametersOfGaleraAreReserved(t *testing.T) {
	for name, isRefused := range map[string]bool{
		"wsrep_on": true, "loose-wsrep-on": true, "skip_wsrep_on": true, "innodb_flush_log_at_trx_commit": true, "max_connections": false,
		"enforce_storage_engine": true, "binlog-ignore-db": true, "replicate_do_table": true, "skip_innodb": true, "innodb_buffer_pool_size": false,
	} {
		if err := CheckParameters(fmt.Appendf(nil, `{%q: 1}`, name)); (err != nil) != isRefused {
			t.Errorf("%s: got %v, want a refusal: %v", name, err, isRefused)
		}
	}
}

// Whatever MariaDB prints and passes, the parsers do not panic, and a position survives its own line.
func FuzzOutputAndArgumentsOfMariaDB(f *testing.F) {
	f.Add("2026-01-01 0 [Note] WSREP: Recovered position: 6c1a7c3e-0000-11ef-8000-0242ac110002:17,0-1-2")
	f.Add("WSREP: Recovered position: 00000000-0000-0000-0000-000000000000:-1")
	f.Add("--role donor --address [::1]:4003/x --datadir /a/data/ --parent 7 --mysqld-args --role joiner")
	f.Fuzz(func(t *testing.T, text string) {
		if position, found := RecoveredGTID(text); found {
			if again, _ := RecoveredGTID("WSREP: Recovered position: " + position.String()); again != position {
				t.Errorf("got %v, want %v", again, position)
			}
		}

		if parsed, err := parseTransfer(strings.Fields(text)); err == nil && ((parsed.serverPID <= 0 && !parsed.isDonor) || parsed.address == "") {
			t.Errorf("got %+v, want an error", parsed)
		}
	})
}
