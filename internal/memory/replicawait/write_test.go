package replicawait

import (
	"testing"
	"time"
)

// shrinking is a cluster that has the next size after each recheck.
type shrinking []int

func (s *shrinking) JoinedMembers() int { return (*s)[0] }
func (s *shrinking) RecheckMembers()    { *s = (*s)[1:] }

// lone is a master without replicas.
type lone struct{}

func (lone) Wait(int, time.Duration) (int64, error) { return 0, nil }
func (lone) Replication() (string, error)           { return "role:master\r\n", nil }

func TestWriteNeedsHalfOfTheMembers(t *testing.T) {
	for _, c := range []struct{ members, wish, want int }{
		{1, 0, 0}, {2, 0, 1}, {3, 0, 1}, {4, 0, 2}, {5, 0, 2},
		{1, 1, 1}, {3, 2, 2}, {5, 1, 2}, {5, MasterOnly, 0},
	} {
		if got, _ := For(c.wish, 0).OfWrite(&shrinking{c.members}, 0).needs(); got != c.want {
			t.Errorf("%+v: got %d replicas", c, got)
		}
	}
}

func TestWriteLimitGrowsWithItsSize(t *testing.T) {
	if got, want := For(0, 0).OfWrite(nil, 100<<20).Limit, 20*time.Second; got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestWriteFollowsAShrinkingCluster(t *testing.T) {
	if err := For(0, 0).OfWrite(&shrinking{5, 3, 1}, 0).Await(lone{}); err != nil {
		t.Errorf("got %v, want success once the cluster has one member", err)
	}
}

func TestOnlyReplicaIsOnlineWhileItConfirms(t *testing.T) {
	for info, want := range map[string]bool{
		"slave0:ip=::1,port=1,state=online,offset=70,lag=1":     true,
		"slave0:ip=::1,port=1,state=online,offset=70,lag=5":     false,
		"slave0:ip=::1,port=1,state=online,offset=0,lag=0":      false,
		"slave0:ip=::1,port=1,state=wait_bgsave,offset=0,lag=0": false,
		"connected_slaves:0": false,
	} {
		if got := hasOnlineReplica(info); got != want {
			t.Errorf("%s: got %v, want %v", info, got, want)
		}
	}
}
