package textfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReadRefusesWhatIsNotASmallText(t *testing.T) {
	wide := filepath.Join(t.TempDir(), "utf-16 without a mark")
	if err := os.WriteFile(wide, []byte("a\x00b\x00"), 0o600); err != nil {
		t.Fatal(err)
	}

	for path, want := range map[string]string{"/dev/zero": "larger than 16 MiB", wide: "save it as UTF-8"} {
		if _, err := Read(path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", path, err, want)
		}
	}
}

func TestDecodeEndsALineAtACarriageReturn(t *testing.T) {
	if got, want := string(Decode([]byte("# comment\rtoken\r\n"))), "# comment\ntoken\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
