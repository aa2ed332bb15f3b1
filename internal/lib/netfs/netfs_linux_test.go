package netfs

import "testing"

func TestKindFollowsTheMagicNumber(t *testing.T) {
	for magic, want := range map[int64]Kind{0xef53: Local, 0x6969: Remote, 0x19830326: Parallel, 0x18031977: Parallel, 0xaad7aaea: Parallel} {
		if got := kindOfMagic(magic); got != want {
			t.Errorf("%#x: got %d, want %d", magic, got, want)
		}
	}
}
