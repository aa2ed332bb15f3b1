package queue

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestPushWithinWakesAfterTheDelayOfTheFirstValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, began := New[int](), time.Now()
		q.PushWithin(1, time.Second)
		q.PushWithin(2, time.Minute)

		<-q.Ready()
		if got, _ := q.Take(); !slices.Equal(got, []int{1, 2}) || time.Since(began) != time.Second {
			t.Errorf("got %v after %v, want both values after a second", got, time.Since(began))
		}
	})
}
