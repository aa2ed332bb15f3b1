package naming

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestRewordChangesOnlyTheMentionsOfBuckets(t *testing.T) {
	instances := map[wire.FrameDBID]*wire.PersistentInstance{
		"a":  {ID: "a", StorageSpec: wire.StorageSpec{Bodies: &wire.Bodies{}}},
		"ab": {ID: "ab"},
	}
	find := func(id wire.FrameDBID) (*wire.PersistentInstance, bool) { return instances[id], instances[id] != nil }

	for refusal, want := range map[string]string{
		`persistent instance "a" waits: see framedb storage info a`:   `bucket "a" waits: see framedb bucket info a`,
		`persistent instance "ab" waits: see framedb storage info ab`: `persistent instance "ab" waits: see framedb storage info ab`,
		`persistent instance "c" is unknown`:                          `persistent instance "c" is unknown`,
	} {
		if got := Reword(refusal, find); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
