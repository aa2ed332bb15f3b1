package sqlstore

import (
	"testing"
	"time"
)

func TestRefusedDeletesCountFromTheLatestFullDisk(t *testing.T) {
	var disk fullDisk
	start := time.Unix(1e9, 0)

	for _, step := range []struct {
		at        time.Duration
		isRefused bool
		want      time.Duration
	}{
		{0, true, 0},
		{20 * time.Second, true, 20 * time.Second},
		{time.Hour, true, 0}, // no delete has told that the disk had room in between
		{time.Hour + time.Second, true, time.Second},
		{time.Hour + 2*time.Second, false, 0},
		{time.Hour + 3*time.Second, true, 0},
	} {
		if got := disk.noteDelete(start.Add(step.at), step.isRefused); got != step.want {
			t.Errorf("at %v: got refusals for %v, want %v", step.at, got, step.want)
		}
	}
}
