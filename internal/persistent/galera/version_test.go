package galera

import (
	"bytes"
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

func TestJoinerRefusesTheCopyOfANewerServer(t *testing.T) {
	for version, isTaken := range map[Version]bool{"10.6": true, "10.11": true, "": true, "11.8": false} {
		donor, joiner := newDir(t, map[string]string{"ibdata1": "new"}), newDir(t, map[string]string{"ibdata1": "old"})
		must(t, donor.WriteNotes(Notes{Version: version}))
		must(t, joiner.WriteNotes(Notes{Version: "10.11"}))

		var archive bytes.Buffer
		must(t, donor.writeDatabase(t.Context(), &archive))
		err := joiner.replaceDatabase(&archive)
		if got := filesOf(t, joiner)["ibdata1"]; (err == nil) != isTaken || (got == "new") != isTaken {
			t.Errorf("from %q: got %v and the %s database, want that it is taken: %v", version, err, got, isTaken)
		}
	}
}

func TestVersionsCompareByTheirNumbers(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		a, b := rapid.IntRange(0, 1999).Draw(r, "a"), rapid.IntRange(0, 1999).Draw(r, "b")
		program := ParseVersion(fmt.Sprintf("/opt/1.2.3/mariadbd  Ver %d.%d.19-MariaDB-0+deb12u1 for debian-linux-gnu", a/100, a%100))
		server := ParseVersion(fmt.Sprintf("%d.%d.3-MariaDB", b/100, b%100))

		if got := program.IsNewerThan(server); got != (a > b) {
			r.Fatalf("got that %q is newer than %q: %v", program, server, got)
		}
	})
}

func FuzzVersion(f *testing.F) {
	f.Add("mariadbd  Ver 11.8.3-MariaDB")
	f.Add("10.11")
	f.Fuzz(func(t *testing.T, text string) {
		if v := ParseVersion(text); ParseVersion(string(v)) != v || v.IsNewerThan(v) {
			t.Errorf("got %q, want a version that equals itself", v)
		}
	})
}
