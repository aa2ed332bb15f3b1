package folders

import "testing"

func TestReceiptOfAnAdoptionGivesNothingToTheBucketThatItReplaces(t *testing.T) {
	t.Parallel()
	self := claim{Deployment: "first", Node: "n1"}
	found := claim{Turn: 2, Deployment: "second", Node: "n1"}
	begun := receipt{claim: found.followedBy(self, claim{}), After: 20}

	for createIndex, want := range map[uint64]bool{10: true, 20: true, 21: false} {
		if got := found.displaces(self, begun.claimFor(createIndex)); got != want {
			t.Errorf("create index %d: got %v, want it to be displaced: %v", createIndex, got, want)
		}
	}
}
