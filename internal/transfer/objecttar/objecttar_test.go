package objecttar

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"
	"unicode/utf8"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

func infoOf(key, data string) objects.Info {
	return objects.Info{
		Key: objects.Key(key), Size: int64(len(data)), Sum: objects.SumOf([]byte(data)),
		ContentType: "text/plain", User: map[string]string{"place": "Zürich", "empty": ""}, Modified: time.Unix(1_700_000_000, 5e6),
	}
}

// extract runs `tar x`, and returns the directory and what it has printed.
func extract(t *testing.T, archive []byte) (dir, output string, err error) {
	dir = t.TempDir()
	cmd := exec.Command("tar", "x")
	cmd.Dir, cmd.Stdin, cmd.Env = dir, bytes.NewReader(archive), []string{"LC_ALL=C.UTF-8"}
	text, err := cmd.CombinedOutput()
	return dir, string(text), err
}

func TestTarExtractsEachKeyToItsOwnFile(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("ü", 100) + "/" + strings.Repeat("x", 54)
	files := map[string]string{
		"a/b": "a/b", "a//b": "a/%2Fb", "/x": "%2Fx", "../x": "%2E%2E/x", "a/..": "a/%2E%2E", "a/": "a%2F",
		`..\x`: "..%5Cx", "C:/x": "C%3A/x", "a/12:00": "a/12:00", long: long,
	}
	var archive bytes.Buffer
	w := NewWriter(&archive, false)
	err := w.Add(infoOf("folder/", ""), nil)
	for key := range files {
		err = errors.Join(err, w.Add(infoOf(key, key), []byte(key)))
	}
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}

	dir, output, err := extract(t, archive.Bytes())
	if err != nil || output != "" {
		t.Fatalf("tar: got %v and %q, want silence", err, output)
	}
	for key, name := range files {
		if got, err := os.ReadFile(filepath.Join(dir, name)); string(got) != key {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, key)
		}
	}
	if st, err := os.Stat(filepath.Join(dir, "folder")); err != nil || !st.IsDir() {
		t.Errorf("got %v, %v; want a directory", st, err)
	}
}

// failing is an object that ends with an error after some bytes.
type failing string

func (f failing) WriteTo(w io.Writer) (int64, error) {
	return io.Copy(w, io.MultiReader(strings.NewReader(string(f)), iotest.ErrReader(wire.ErrCorrupt)))
}

func TestTarThatFailedNeverLooksComplete(t *testing.T) {
	t.Parallel()
	block := strings.Repeat("x", blockSize)
	for name, before := range map[string]func(*Writer){
		"at the start":             func(*Writer) {},
		"between objects":          func(w *Writer) { w.Add(infoOf("a", "a"), []byte("a")) },
		"before an object's bytes": func(w *Writer) { w.Copy(infoOf("a", block), failing("")) },
		"after a whole block":      func(w *Writer) { w.Copy(infoOf("a", block+block), failing(block)) },
		"after the last byte":      func(w *Writer) { w.Copy(infoOf("a", block), failing(block)) },
	} {
		var archive bytes.Buffer
		w := NewWriter(&archive, false)
		before(w)
		w.Fail("a", wire.ErrCorrupt)

		if _, output, err := extract(t, archive.Bytes()); err == nil {
			t.Errorf("%s: tar succeeds with %q, want a failure", name, output)
		}
		if _, err := readAll(archive.Bytes()); err == nil {
			t.Errorf("%s: Reader succeeds, want a failure", name)
		}
	}
}

func readAll(archive []byte) (map[objects.Key]string, error) {
	all := map[objects.Key]string{}
	for r := NewReader(io.NopCloser(bytes.NewReader(archive))); ; {
		key, err := r.Next()
		if err == io.EOF {
			return all, nil
		}
		if err != nil {
			return all, err
		}

		data, _, err := r.Bytes(1 << 20)
		if err != nil {
			return all, err
		}
		all[key] = string(data)
	}
}

// FuzzTar checks that any key gets a name inside the folder, that the reader returns the exact key and
// bytes, and that a changed bit never gives other bytes.
func FuzzTar(f *testing.F) {
	for i, key := range []string{"a", "/", "//", "a//", "./", "..", "../../x", "a/./b", "/../x", `\\host\x`, "c:x", "ü/ ä=\"", strings.Repeat("/", 255)} {
		f.Add(key, "", uint(i*997))
		f.Add(key, "some bytes", uint(8*(3*blockSize+i%10)))
	}
	f.Fuzz(func(t *testing.T, key, data string, bit uint) {
		if key == "" || len(key) > objects.MaxKey || len(data) > 1<<20 || !utf8.ValidString(key) || strings.Contains(key, "\x00") {
			return
		}
		name := strings.TrimSuffix(entryName(objects.Key(key), data == ""), "/")
		if !filepath.IsLocal(name) || path.Clean(name) != name || name == "." || strings.Contains(name, `\`) {
			t.Fatalf("%q: got the name %q, want a clean one inside the folder", key, name)
		}

		var archive bytes.Buffer
		w := NewWriter(&archive, true)
		if err := errors.Join(w.Copy(infoOf(key, data), strings.NewReader(data)), w.Close()); err != nil {
			t.Fatal(err)
		}
		if got, err := readAll(archive.Bytes()); err != nil || len(got) != 1 || got[objects.Key(key)] != data {
			t.Fatalf("got %q, %v; want %q under %q", got, err, data, key)
		}

		changed := archive.Bytes()
		changed[bit/8%uint(len(changed))] ^= 1 << (bit % 8)
		got, _ := readAll(changed)
		for _, content := range got {
			if content != data {
				t.Fatalf("after a changed bit: got %q, want %q or an error", content, data)
			}
		}
	})
}
