package recording

import "github.com/framedb/framedb/client/wire"

// Two nodes record at once while a camera moves.
func testDeletionBesideOverlap(a *archive) {
	a.blank(0, 10, "one node")
	a.blank(9, 19, "the other")

	d := must(PlanDeletion(a.Context(), []Instance{a.Instance}, "gate", period(2, 3)))(a)
	if d.Segments != 1 {
		a.Errorf("got %+v, want only the segment that has the period", d)
	}
}

func testFreeKeepsNewest(a *archive) {
	a.blank(0, 10, "old")
	a.blank(10, 20, "new")

	must(Free(a.Context(), a.Instance, 1<<20))(a)
	if left := must(a.find(wire.Period{}))(a).Segments; len(left) != 1 || left[0].Period != period(10, 20) {
		a.Errorf("got %+v, want the newest segment", left)
	}
}
