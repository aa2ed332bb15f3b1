package process

import (
	"strings"
	"testing"
)

func TestBackupRemedyFollowsOnlyAFailureToLoad(t *testing.T) {
	t.Parallel()
	for logged, want := range map[string]bool{
		"Bad file format reading the append only file appendonly.aof.1.incr.aof":         true,
		"Error reading the RDB base file appendonly.aof.1.base.rdb, AOF loading aborted": true,
		"Failed listening on port 6380 (TCP), aborting.":                                 false,
		"Can't open the append-only file appendonly.aof.1.incr.aof: No space left":       false,
	} {
		got := withBackupRemedy(logged, "/member")
		if !strings.HasPrefix(got, logged) || strings.Contains(got, "move /member/appendonlydir away") != want {
			t.Errorf("got %q, want a remedy: %v", got, want)
		}
	}
}
