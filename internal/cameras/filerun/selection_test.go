package filerun

import (
	"fmt"
	"io/fs"
	"testing"
)

func TestPatternsMatchNamesOrPaths(t *testing.T) {
	for pattern, want := range map[string]bool{"*.txt": true, "c.*": true, "a/*/*.txt": true, "a/*.txt": false, "b": false, "*.TXT": false} {
		if got := (Patterns{"none", pattern}).Match("a/b/c.txt"); got != want {
			t.Errorf("%s: got %v, want %v", pattern, got, want)
		}
	}
}

// The names are spelled out, because all versions must agree on them.
func TestShardsDivideAFolder(t *testing.T) {
	all := map[string][]byte{}
	for i := range 16 {
		all[fmt.Sprint(i, ".mp4")], all[fmt.Sprint(i, ".srt")] = nil, nil
	}
	dir := files(t, all)

	for i, want := range []string{"0.mp4 4.mp4 6.mp4 7.mp4 8.mp4 9.mp4 10.mp4 14.mp4", "1.mp4 2.mp4 3.mp4 5.mp4 11.mp4 15.mp4", "12.mp4 13.mp4"} {
		s := &session{reporter: new(transcript)}
		inputs, err := s.listInputs(t.Context(), []string{dir}, &Options{Format: FormatAuto, Shard: Shard{uint64(i + 1), 3}})
		if got := namesOf(inputs); err != nil || got != want {
			t.Errorf("shard %d: got %q (%v), want %q", i+1, got, err, want)
		}
	}
}

func TestShardsAllKeepWhatCannotBeListed(t *testing.T) {
	for _, shard := range []Shard{{1, 2}, {2, 2}} {
		if got := namesOf(shard.filter([]ingestInput{{name: "locked", leftOut: fs.ErrPermission}})); got != "locked" {
			t.Errorf("shard %s: got %q, want locked", shard, got)
		}
	}
}
