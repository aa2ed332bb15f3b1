package framewrite

import (
	"context"
	"errors"
	"slices"
	"testing"
)

func TestShareCommitsBeforeTheWaitForReplicas(t *testing.T) {
	var marks []int64
	sharer := func(context.Context, *LaneFrame) (Commit, error) {
		return func(_ bool, mark int64) { marks = append(marks, mark) }, nil
	}

	Share(t.Context(), sharer, make([]LaneFrame, 1), func(onStored func([]Stored)) ([]Stored, error) {
		onStored([]Stored{{Mark: 7}})
		if len(marks) == 0 {
			t.Error("got no commit when the master has the frame, want one")
		}
		return nil, errors.New("no replica confirms")
	})
	if want := []int64{7}; !slices.Equal(marks, want) {
		t.Errorf("got the commits %v, want %v", marks, want)
	}
}
