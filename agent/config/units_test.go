package config

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
)

func TestUnitsWorkInTheFileAndTheEnvironment(t *testing.T) {
	path := filepath.Join(t.TempDir(), "agent.yaml")
	if err := os.WriteFile(path, []byte("ingest_spool_bytes: 100GB\ningest_spool_age: 7d\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, environ := range [][]string{{"FRAMEDB_CONFIG=" + path}, {"FRAMEDB_INGEST_SPOOL_BYTES=100GB", "FRAMEDB_INGEST_SPOOL_AGE=7d"}} {
		c, err := Load(pflag.NewFlagSet("", pflag.ContinueOnError), append(environ, "FRAMEDB_DEV=true"))
		if err != nil || c.IngestSpoolBytes != 100e9 || c.IngestSpoolAge != 7*24*time.Hour {
			t.Errorf("%s: got %d, %v, %v, want 100 GB and 7 days", environ, c.IngestSpoolBytes, c.IngestSpoolAge, err)
		}
	}
}

func TestEachSizeTakesUnits(t *testing.T) {
	sizes := []string{"object_cache", "storage_min_free", "ingest_memory_bytes", "ingest_spool_bytes", "ingest_spool_min_free", "shared_memory_bytes"}
	for _, key := range sizes {
		f, _ := findField(key)
		for text, want := range map[string]int64{"10GiB": 10 << 30, "1.5 GB": 1.5e9, "2Gi": 2 << 30, "1000000000": 1e9} {
			inFile, fileErr := load(t, []string{"--dev"}, nil, key+": "+text)
			inEnv, envErr := load(t, []string{"--dev"}, []string{envPrefix + strings.ToUpper(key) + "=" + text}, "")

			for _, c := range []Config{inFile, inEnv} {
				if got := reflect.ValueOf(c).Field(f.index).Int(); got != want || fileErr != nil || envErr != nil {
					t.Errorf("%s: %s: got %d, %v and %v, want %d", key, text, got, fileErr, envErr, want)
				}
			}
		}

		_, err := load(t, []string{"--dev"}, nil, key+": 10gigs")
		if err == nil || !strings.Contains(err.Error(), key) || !strings.Contains(err.Error(), "GiB") {
			t.Errorf("%s: got %v, want an error with the key and the units", key, err)
		}
	}
}

func TestObjectCacheKeepsItsSpecialValues(t *testing.T) {
	for text, want := range map[string]int64{"-1": -1, "0": 0, "0GiB": 0, "5e10": 5e10} {
		if c, err := load(t, []string{"--dev"}, nil, "object_cache: "+text); err != nil || c.ObjectCache != want {
			t.Errorf("%s: got %d and %v, want %d", text, c.ObjectCache, err, want)
		}
	}
}

func TestSizeWithoutAUnitGetsANote(t *testing.T) {
	inFile, fileErr := load(t, []string{"--dev"}, nil, "object_cache: 10")
	inEnv, envErr := load(t, []string{"--dev"}, []string{"FRAMEDB_OBJECT_CACHE=10"}, "")
	for _, c := range []Config{inFile, inEnv} {
		if got := strings.Join(c.extra.Notes, "\n"); c.ObjectCache != 10 || !strings.HasPrefix(got, "object_cache: 10 has no unit") {
			t.Errorf("got %d with %q, %v and %v, want 10 bytes with a note", c.ObjectCache, got, fileErr, envErr)
		}
	}

	c, err := load(t, []string{"--dev"}, nil, "object_cache: 10B\nmax_cameras: 10\nshared_memory_bytes: 0")
	if err != nil || len(c.extra.Notes) > 0 {
		t.Errorf("got %q and %v, want no note", c.extra.Notes, err)
	}
}

func TestConfigNamesANoBreakSpace(t *testing.T) {
	for _, text := range []string{"node_name:\u00a0a\nmax_cameras: 1", "\u00a0node_name: a", "node_name:\u00a0a"} {
		if _, err := load(t, []string{"--dev"}, nil, text); err == nil || !strings.Contains(err.Error(), "line 1 has a no-break space") {
			t.Errorf("%q: got %v, want the character and its line", text, err)
		}
	}
}
