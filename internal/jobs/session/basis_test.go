package session

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

func TestChecksumOfAFileIsRecordedIfItIsCheapAndSure(t *testing.T) {
	for name, c := range map[string]struct {
		size, changed int64
		took          time.Duration
		want          bool
	}{
		"a small file and a quick call": {smallFile, 2, 0, true},
		"a large file and a slow call":  {checksumRate, 2, time.Minute, true},
		"a large file and a quick call": {checksumRate, 2, time.Millisecond, false},
		"another ctime after the call":  {smallFile, 1, time.Minute, false},
	} {
		se, _ := holding(t, nil, changingFile{}, jobwire.Hello{})

		content, err := se.contentOfSource(&schedule.Task{InDirectory: true, Size: c.size, Changed: c.changed}, c.took)
		if got := content != (objects.Sum{}); err != nil || got != c.want {
			t.Errorf("%s: got a checksum %t (%v), want %t", name, got, err, c.want)
		}
	}
}
