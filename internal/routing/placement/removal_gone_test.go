package placement

import "testing"

func TestMoverClearsTheClusterOfANodeThatIsGone(t *testing.T) {
	s := newSite(t, 0)
	s.addCameras("c1", 4)
	s.dead["n1"] = true

	if err := s.mover.Clear(t.Context(), "c1"); err != nil {
		t.Fatal(err)
	}

	v := s.View()
	if left, moved := v.CountMappingsTo("c1"), v.CountMappingsTo("c2")+v.CountMappingsTo("c3"); left != 0 || moved != 4 {
		t.Errorf("got %d sources left and %d moved, want 0 and 4", left, moved)
	}
}
