package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/wire"
)

func TestMinFreeMayBeAShareOfTheDisk(t *testing.T) {
	dir := t.TempDir()
	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err != nil {
		t.Fatal(err)
	}
	share := func(percent int64) int64 { return max(int64(disk.Blocks)*int64(disk.Bsize)/100*percent, 256<<20) }

	file := filepath.Join(dir, "agent.yaml")
	if err := os.WriteFile(file, []byte("storage_min_free: 35%\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	load := func(environ string) (Config, error) {
		always := " FRAMEDB_SOCKET=/run/a.sock FRAMEDB_SOCKET_DIR=/run/s FRAMEDB_DATA_DIR=" + dir + "/not/yet"
		return Load(pflag.NewFlagSet("", pflag.ContinueOnError), strings.Fields(environ+always))
	}

	for environ, want := range map[string][2]int64{
		"":                                  {256 << 20, 256 << 20},
		"FRAMEDB_CONFIG=" + file:            {share(35), 256 << 20},
		"FRAMEDB_INGEST_SPOOL_MIN_FREE=50%": {256 << 20, share(50)},
		"FRAMEDB_DRIVER=kubernetes":         {share(20), share(20)},
		"FRAMEDB_DRIVER=kubernetes FRAMEDB_STORAGE_MIN_FREE=1MiB": {1 << 20, share(20)},
	} {
		c, err := load(environ)
		if got := [2]int64{StorageMinFreeOn(&c, c.BodiesDir), SpoolMinFree(&c)}; err != nil || got != want {
			t.Errorf("%s: got %d, %v; want %d", environ, got, err, want)
		}
	}

	for environ, want := range map[string][2]int64{
		"FRAMEDB_STORAGE_MIN_FREE=20%": {0, 0},
		"FRAMEDB_DRIVER=kubernetes":    {share(16), share(16)},
		"FRAMEDB_DRIVER=kubernetes FRAMEDB_STORAGE_MIN_FREE=20% FRAMEDB_INGEST_SPOOL_MIN_FREE=21%": {share(16), 0},
	} {
		c, err := load(environ)
		if got := [2]int64{StorageMinimumOn(&c, c.BodiesDir).Lowest, SpoolMinimum(&c).Lowest}; err != nil || got != want {
			t.Errorf("%s: got %d, %v as the lowest; want %d", environ, got, err, want)
		}
	}

	if c, _ := load("FRAMEDB_CONFIG=" + file); !strings.Contains(c.YAML(), "storage_min_free: 35%") {
		t.Errorf("got\n%s\nwant the percentage", c.YAML())
	}
	for _, bad := range []string{"91%", "-1%", "2.5%", "%"} {
		if _, err := load("FRAMEDB_STORAGE_MIN_FREE=" + bad); err == nil || wire.AsError(err).Field != "storage_min_free" {
			t.Errorf("%s: got %v, want an error with the key", bad, err)
		}
	}
}
