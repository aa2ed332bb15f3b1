package storage

import (
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
)

func TestChooseLatest(t *testing.T) {
	on := func(day int, b wire.Backup) wire.Backup {
		b.Created = time.Date(2026, 1, day, 0, 0, 0, 0, time.UTC)
		return b
	}
	older, newer := on(1, wire.Backup{Name: "z-older"}), on(2, wire.Backup{Name: "newer"})

	for want, all := range map[string][]wire.Backup{
		"chose newer":           {older, newer, on(3, wire.Backup{Name: "part", Prefixes: []string{"a/"}})},
		"chose z-older":         {older, on(0, wire.Backup{Name: "gaps", Skipped: 1})},
		"chose latest":          {newer, on(1, wire.Backup{Name: "latest"})},
		"different instances":   {older, on(3, wire.Backup{Name: "empty", Identity: "0123456789abcdef"})},
		"cannot be read":        {older, {Name: "broken", Damaged: "a bit"}},
		"gaps, lacks 2 objects": {older, on(3, wire.Backup{Name: "gaps", Skipped: 2})},
		"has no backup":         nil,
	} {
		chosen, err := chooseLatest("archive", all)
		got := "chose " + string(chosen.Name)
		if err != nil {
			got = err.Error()
		}

		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
