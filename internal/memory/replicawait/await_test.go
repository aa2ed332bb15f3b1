package replicawait

import (
	"testing"
	"time"
)

// demoted is a master that has become a replica since the write.
type demoted struct{ lone }

func (demoted) Replication() (string, error) { return "role:slave\r\n", nil }

// steady is a cluster that keeps its size.
type steady int

func (s steady) JoinedMembers() int { return int(s) }
func (steady) RecheckMembers()      {}

func TestWriteOfTwoMembersFailsOnADemotedMaster(t *testing.T) {
	if err := For(0, 0).OfWrite(steady(2), 0).Await(demoted{}); err == nil {
		t.Error("got a success, want an error, because the new master may lack the write")
	}
}

func TestOnlyTwoMembersWriteWithoutAnOnlineReplica(t *testing.T) {
	for members, succeeds := range map[steady]bool{2: true, 3: false, 5: false} {
		if err := For(0, time.Millisecond).OfWrite(members, 0).Await(lone{}); (err == nil) != succeeds {
			t.Errorf("%d members: got %v, want a success: %v", members, err, succeeds)
		}
	}
}
