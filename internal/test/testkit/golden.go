package testkit

import (
	"flag"
	"os"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write generated files instead of comparing them")

// CheckGolden fails unless the file has the text. With the flag -update, it writes the file instead.
func CheckGolden(t testing.TB, file, text string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	stored, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if string(stored) == text {
		return
	}
	got, want := strings.Split(text+"\n(the end)", "\n"), strings.Split(string(stored)+"\n(the end)", "\n")
	line := 0
	for line < min(len(got), len(want))-1 && got[line] == want[line] {
		line++
	}
	t.Errorf("%s:%d differs; run this test with -update and review the change\n got %q\nwant %q", file, line+1, got[line], want[line])
}
