package links

import (
	"os"
	"testing"
)

// If any other byte changed, the lookup would fail, and the directory would count as one that heeds case.
func TestOtherCaseDiffersOnlyInASCIILetters(t *testing.T) {
	root, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()

	if err := root.WriteFile("@az[`AZ{ö", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if !new(directory).findsOtherCase(root, "@AZ[`az{ö") {
		t.Error("got no name in the other case, want the file")
	}
}
