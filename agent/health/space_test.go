package health

import "testing"

func TestStorageSizeIsParsed(t *testing.T) {
	for size, want := range map[string]float64{"7": 7, "2k": 2000, "2Ki": 2048, "3M": 3e6, "10Gi": 10 << 30, "1Pi": 1 << 50} {
		if got := bytesOf(size); got != want {
			t.Errorf("%s: %v, want %v", size, got, want)
		}
	}
}
