package upgrades

import (
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// No command in Raft's log names the mappings and handovers of a stage: Apply derives them. Data format 4 had
// other rules for that, so its stages stay the same only if its log is replayed by those rules.
func TestStagesOfFormat4AreReplayedByTheirRules(t *testing.T) {
	t.Parallel()
	s := startServers(t, 4)
	for name, tag := range map[string]string{"former": "kept", "next": "kept", "elsewhere": "other"} {
		s.change("cluster create " + name + " --replicas 1 --node-tag " + tag)
	}

	read := s.store([]subject{
		{"a source that returns", 4, storeReturnedSource},
		{"a reader that begins after a move", 4, storeLateReader},
		{"a stage with another parent", 4, storeChangedParent},
	})
	s.Upgrade()
	s.awaitFormat(s.Agents...)
	read()
}

// The stage keeps its mapping on a node tag while a frame waits there.
func storeReturnedSource(s *site) (read func()) {
	s.change("source map roamer --node-tag kept --cluster former --groups")
	s.change("group create follower roamer --forward --keep-last 100")
	s.putFrames("roamer", 1)

	s.change("source unmap roamer --node-tag kept")
	s.change("source map roamer --node-tag other --groups")
	s.change("source unmap roamer --node-tag other")
	s.change("source map roamer --node-tag kept --cluster former --groups")
	want := s.awaitMappings("follower.", 1)

	return func() {
		s.wantMappings("follower.", want)
		s.wantFrames(client.Consume{Sources: []string{"roamer"}, Group: "follower", Forward: true}, nil, 1)
	}
}

// The reader inherits no handover, which would keep its mapping when the source is unmapped.
func storeLateReader(s *site) (read func()) {
	s.change("source map mover --node-tag kept --cluster former --groups")
	s.change("group create early mover --forward --keep-last 100")
	s.putFrames("mover", 1)

	s.change("source reassign mover next")
	s.change("group create late early.* --forward --keep-last 100")
	s.forward("early", "mover")

	s.change("source unmap mover --node-tag kept")
	s.awaitMappings("late.", 0)
	s.change("source map mover --node-tag kept --cluster next --groups")
	want := s.awaitMappings("late.", 1)

	return func() { s.wantMappings("late.", want) }
}

// The change leaves no report of a gap.
func storeChangedParent(s *site) (read func()) {
	s.change("source map lane --node-tag kept --cluster next --groups")
	s.change("group create parent lane --forward --keep-last 100")
	s.change("group create child lane --forward --keep-last 100")
	s.change("group update child parent.*")

	return func() {
		s.putFrames("lane", 1)
		s.forward("parent", "lane")
		s.wantFrames(client.Consume{Sources: []string{"parent.*"}, Group: "child", Forward: true}, nil, 1)
	}
}

func (s *site) awaitMappings(prefix string, count int) (got []string) {
	s.T.Helper()
	testkit.Eventually(s.T, func() error {
		if got = s.mappingsOf(prefix); len(got) != count {
			return fmt.Errorf("got the mappings %q, want %d", got, count)
		}
		return nil
	})
	return got
}

func (s *site) wantMappings(prefix string, want []string) {
	s.T.Helper()
	if got := s.mappingsOf(prefix); !slices.Equal(got, want) {
		s.T.Errorf("got the mappings %q, want %q", got, want)
	}
}

// mappingsOf describes the mappings of the sources with a prefix.
func (s *site) mappingsOf(prefix string) (all []string) {
	s.T.Helper()
	var sources []wire.Source
	s.must(s.first.Ask(http.MethodGet, "/v1/sources?prefix="+prefix, "", &sources))

	for _, source := range sources {
		for _, m := range source.Mappings {
			all = append(all, fmt.Sprintf("%s on %s since entry %d", m.Source, m.Cluster, m.CreateIndex))
		}
	}
	return all
}
