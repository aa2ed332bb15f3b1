package serverid

import (
	"errors"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func infoWith(config string) string {
	return "# Server\r\nexecutable:/usr/bin/redis-server\r\nconfig_file:" + config + "\r\nio_threads_active:0\r\n"
}

func TestCheckRedis(t *testing.T) {
	for config, isForeign := range map[string]bool{
		"/var/lib/framedb/process/alpha/0/redis.conf":           false,
		"/var/lib/framedb/process/alpha-2/0/redis.conf":         true,
		"/var/lib/framedb/process/beta/12/sentinel.conf":        true,
		"/process/beta/0/redis.conf/process/alpha/0/redis.conf": false,
		"/etc/redis/6379/redis.conf":                            false,
		"/data/redis.conf":                                      false,
		"":                                                      false,
	} {
		if err := CheckRedis(infoWith(config), "alpha"); errors.Is(err, ErrForeign) != isForeign {
			t.Errorf("%s: got %v, want foreign: %v", config, err, isForeign)
		}
		if err := CheckRedis(infoWith(config), ""); err != nil {
			t.Errorf("%s without a name: got %v, want no error", config, err)
		}
	}
}

func TestCheckDatabase(t *testing.T) {
	for _, c := range []struct {
		datadir, identity string
		isForeign         bool
	}{
		{"/var/lib/framedb/storage/rows/data/", "", false},
		{"/var/lib/framedb/storage/rows/data/", "7f3a", false}, // a bucket of data format 6
		{"/var/lib/framedb/storage/other/data/", "", true},
		{"/var/lib/framedb/storage/other/data", "", true}, // TiDB
		{"/mnt/storage/rows.7f3a/database/data/", "7f3a", false},
		{"/mnt/storage/rows.9c01/database/data/", "7f3a", true},
		{"/mnt/storage/rows.7f3a/database/data/", "", true},
		{"rows-pd.framedb:2379", "", false},
	} {
		if err := CheckDatabase(c.datadir, "rows", c.identity); errors.Is(err, ErrForeign) != c.isForeign {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

// Whatever the data directory is called, a server passes for its own name and for no other.
func FuzzChecksIgnoreTheDataDirectory(f *testing.F) {
	f.Add("/var/lib/framedb", "alpha")
	f.Add("/process/beta/0/storage/a.b", "database")
	f.Add("/caf\xe9 (1)", "process")
	f.Fuzz(func(t *testing.T, dir, name string) {
		cluster, id := wire.ClusterName(name), wire.FrameDBID(name)
		if cluster.Validate() != nil || strings.ContainsAny(dir, "\r\n") {
			return
		}

		info, datadir := infoWith(dir+"/process/"+name+"/1/redis.conf"), dir+"/storage/"+name+"/data/"
		if err := errors.Join(CheckRedis(info, cluster), CheckDatabase(datadir, id, "")); err != nil {
			t.Errorf("got %v for its own name, want no error", err)
		}
		if CheckRedis(info, cluster+"x") == nil || CheckDatabase(datadir, id+"x", "") == nil {
			t.Error("got no error for another name, want ErrForeign")
		}
	})
}
