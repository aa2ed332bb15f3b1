package process_test

import "testing"

func TestResidentMemoryGrowsWithTheData(t *testing.T) {
	const length = 32 << 20
	fx := newFixture(t)
	master := fx.create("alpha", spec(1))[0]
	before, err := fx.ResidentMemory()
	fx.must(err)

	fx.do(master.Redis, "SET", "large", make([]byte, length))

	after, err := fx.ResidentMemory()
	if err != nil || after-before < length/2 {
		t.Errorf("got %d bytes after %d and %v, want about %d more", after, before, err, length)
	}
}
