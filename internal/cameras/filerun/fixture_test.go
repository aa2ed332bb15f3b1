package filerun

import (
	"bytes"
	"image"
	"image/png"
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }

// files writes the given files into a new directory.
func files(t *testing.T, all map[string][]byte) string {
	t.Helper()
	dir := t.TempDir()
	for name, data := range all {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func gray(w, h int) []byte {
	var b bytes.Buffer
	if err := png.Encode(&b, image.NewGray(image.Rect(0, 0, w, h))); err != nil {
		panic(err)
	}
	return b.Bytes()
}

// transcript is a Reporter that keeps all notes and lines.
type transcript struct{ bytes.Buffer }

func (r *transcript) Note(text string)               { r.Line(text) }
func (r *transcript) Display(func() Summary) Display { return r }
func (r *transcript) Line(text string)               { r.WriteString(text + "\n") }
func (r *transcript) Close()                         {}
