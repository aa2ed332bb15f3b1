package redisstore

import (
	"strings"
	"testing"
)

func TestChecksumOfWrongLengthIsRefused(t *testing.T) {
	for digits := range 100 {
		if _, ok := hexSum(strings.Repeat("a", digits)); ok != (digits == 32) {
			t.Errorf("%d digits: accepted is %v", digits, ok)
		}
	}
}
