package appendonly

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/lib/shell"
)

const (
	logStart     = "7:M 04 Jan 2027 04:00:32.101 # "
	shortBase    = logStart + "Internal error in RDB reading offset 0, function at rdb.c:3249 -> Unexpected EOF reading RDB file\n"
	checkedBase  = "[offset 0] Checking RDB file appendonly.aof.2.base.rdb\n"
	badFormat    = logStart + "Bad file format reading the append only file "
	useRedisTool = "make a backup of your AOF file, then use ./redis-check-aof --fix <filename.manifest>\n"
	useValkeyAOF = "make a backup of your AOF file, then use ./valkey-check-aof --fix <filename.manifest>\n"
)

// The logs are those of Redis 7.0.15, Redis 8.8.0 and Valkey 9.1.0.
func TestLoggedDamageHasTheRemedyThatWorks(t *testing.T) {
	t.Parallel()
	const restore, incr = "restore its folder", " --fix DIR/appendonlydir/appendonly.aof.2.incr.aof`"
	files := Files{Dir: "DIR", HasBackup: true, Command: shell.Join, Aside: func(path string) string { return path + ".damaged" }}

	for name, c := range map[string]struct{ log, want string }{
		"Redis, a short base":   {shortBase + checkedBase, restore},
		"Valkey, a short base":  {shortBase + checkedBase + "[offset 0] Check RDB returned error code 1 (0 means success)\n", restore},
		"Redis 8, a bad header": {logStart + "Error reading the RDB base file appendonly.aof.2.base.rdb, AOF loading aborted\n", restore},
		"Valkey, a bad header":  {badFormat + "appendonly.aof.2.base.rdb: " + useValkeyAOF, restore},
		"Redis 7, commands":     {badFormat + "appendonly.aof.2.incr.aof: " + useRedisTool, "`redis-check-aof" + incr},
		"Redis 8, commands":     {badFormat + "appendonlydir/appendonly.aof.2.incr.aof at offset 23.          " + useRedisTool, "`redis-check-aof" + incr},
		"Valkey, commands":      {badFormat + "appendonly.aof.2.incr.aof: " + useValkeyAOF, "`valkey-check-aof" + incr},
		"a manifest": {logStart + "\n*** FATAL AOF MANIFEST FILE ERROR ***\n\n" + logStart + "Reading the manifest file, at line 1\n\n" +
			logStart + ">>> 'junk'\n\n" + logStart + "Invalid AOF manifest file format\n\n", restore},
		"a full disk":      {logStart + "Can't open the append-only file appendonly.aof.1.incr.aof: No space left\n", ""},
		"an earlier start": {shortBase + strings.Repeat(logStart+"Failed listening on port 6380 (TCP), aborting.\n", damageLines), ""},
	} {
		got := files.LoggedDamage(c.log)
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") || strings.Contains(got, "<filename") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func FuzzFailureToLoad(f *testing.F) {
	f.Add(checkedBase)
	f.Add(badFormat + "\x00\n\n")

	f.Fuzz(func(t *testing.T, earlier string) {
		if got := failureToLoad(earlier + "\n" + shortBase + checkedBase); !strings.HasSuffix(got, "EOF reading RDB file") {
			t.Errorf("got %q, want the last failure", got)
		}
	})
}
