package s3client

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/wire"
)

func TestKeyFilesNeverMixTwoSets(t *testing.T) {
	dir := t.TempDir()
	path := func(name string) string { return filepath.Join(dir, name) }
	write := func(name, text string) {
		if err := os.WriteFile(path(name), []byte(text), 0o600); err != nil {
			t.Error(err)
		}
	}

	synctest.Test(t, func(t *testing.T) {
		k := &keyFiles{target: Target{AccessKeyFile: path("a"), SecretKeyFile: path("s"), SessionTokenFile: path("t")}}
		want := func(set string) {
			t.Helper()
			got, err := k.Retrieve()
			if err != nil || got.AccessKeyID != "a"+set || got.SecretAccessKey != "s"+set || got.SessionToken != "t"+set {
				t.Errorf("got %+v and %v, want the set %s", got, err, set)
			}
		}

		for _, name := range []string{"a", "s", "t"} {
			write(name, name+"1\n")
		}
		want("1")

		// A script empties each file, and writes it a moment later.
		write("a", "")
		go func() {
			for _, name := range []string{"a", "s", "t"} {
				write(name, "")
				<-time.After(700 * time.Millisecond)
				write(name, name+"2")
			}
		}()
		want("2")

		write("t", "two words")
		if _, err := k.Retrieve(); wire.AsError(err).Field != "session_token_file" {
			t.Errorf("got %v, want an error of session_token_file", err)
		}
	})
}
