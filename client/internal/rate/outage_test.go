package rate

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestRefusalAfterAnIdleMinuteBeginsAnotherOutage(t *testing.T) {
	for pause, want := range map[time.Duration]bool{idle - time.Second: false, idle + time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			l := NewLimiter(1, idle/2)
			refuse := func(name string) (isExcused bool) {
				permit, err := l.Acquire(t.Context(), []string{name}, func() {})
				if err != nil {
					t.Fatal(err)
				}
				defer permit.Release()
				return permit.Refuse(0)
			}

			refuse("a")
			<-time.After(pause)
			if got := refuse("b"); got != want {
				t.Errorf("after %v: got an excused refusal %t, want %t", pause, got, want)
			}
		})
	}
}

func TestLoneRefusalsInARowEndTheToleranceOfRandomOnes(t *testing.T) {
	for isLone, want := range map[bool]float64{true: 4, false: 8} {
		f := newFinder(8)
		f.tolerantFor = tolerantFor
		for range wall + 1 {
			f.noteRefusal(call{isLone: isLone}, time.Time{}, 0)
		}

		if f.calls != want {
			t.Errorf("lone %t: got %v calls, want %v", isLone, f.calls, want)
		}
	}
}
