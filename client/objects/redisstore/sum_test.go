package redisstore

import (
	"strings"
	"testing"
)

func TestASumOfTheWrongLengthIsRefused(t *testing.T) {
	for digits := range 100 {
		if sum, ok := hexSum(strings.Repeat("a", digits)); ok != (digits == 2*len(sum)) {
			t.Errorf("%d digits: accepted is %v", digits, ok)
		}
	}
}
