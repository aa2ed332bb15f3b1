package agent

import (
	"testing"

	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/internal/feature"
)

type fixedMembers struct {
	changed chan struct{}
	members []cluster.Member
}

func (f *fixedMembers) Changed() <-chan struct{}  { return f.changed }
func (f *fixedMembers) Members() []cluster.Member { return f.members }

func TestLocalSourcesWaitForOlderAgents(t *testing.T) {
	var older olderAgents
	gossip := &fixedMembers{changed: make(chan struct{})}
	for _, c := range []struct {
		alive  bool
		fields feature.Level
		want   bool
	}{{true, feature.Groups, true}, {false, feature.Groups, false}, {true, feature.Groups, true}, {true, feature.Video, false}} {
		close(gossip.changed)
		gossip.changed, gossip.members = make(chan struct{}), []cluster.Member{{Alive: c.alive, Meta: cluster.Meta{Fields: int(c.fields)}}}
		if first, cached := older.exist(gossip), older.exist(gossip); first != c.want || cached != c.want {
			t.Errorf("%+v: got %v, then %v", c, first, cached)
		}
	}
}
