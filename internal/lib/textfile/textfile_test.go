package textfile

import (
	"os"
	"path/filepath"
	"testing"
)

func TestEditorEncodingsDecodeToSameText(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	for name, saved := range map[string]string{
		"UTF-8": "a ü\nb", "with a mark": "\xef\xbb\xbfa ü\nb", "CRLF": "a ü\r\nb", "UTF-16 LE": "\xff\xfea\x00 \x00\xfc\x00\r\x00\n\x00b\x00", "UTF-16 BE": "\xfe\xff\x00a\x00 \x00\xfc\x00\n\x00b",
	} {
		if err := os.WriteFile(path, []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := Read(path); err != nil || string(got) != "a ü\nb" {
			t.Errorf("%s is %q, %v", name, got, err)
		}
	}
	if _, err := Read(path + "x"); !os.IsNotExist(err) {
		t.Error(err)
	}
}
