package config

import (
	"os"
	"path/filepath"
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
