package cli

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

func TestPositionMeansTheSameInEachForm(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		ms := random.IntN(100 * 3600 * 1000)
		s, fraction := ms/1000, fmt.Sprintf(".%03d", ms%1000)
		for _, text := range []string{fmt.Sprint(s), fmt.Sprintf("%d:%d", s/60, s%60), fmt.Sprintf("%d:%02d:%02d", s/3600, s/60%60, s%60)} {
			var p position
			if err := p.Set(text + fraction); err != nil || time.Duration(p) != time.Duration(ms)*time.Millisecond {
				t.Fatalf("%s is %v: %v", text+fraction, &p, err)
			}
		}
	}
	if p := new(position); p.Set("1m30s") != nil || p.String() != "90" {
		t.Errorf("got %v for 1m30s, want 90", p)
	}
	for _, text := range []string{"", "-1", "1:60", "1:60:00", "1:2:3:4", "1.5:00", "NaN", "1e3", "-5s", "9999999999", " 1"} {
		if new(position).Set(text) == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func FuzzPosition(f *testing.F) {
	for _, seed := range []string{"90", "1:30", "99999:59:59.999", "999999999.1", ":"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var p, again position
		if p.Set(text) == nil && (p < 0 || again.Set(fmt.Sprint(int64(p)/1e9)) != nil) {
			t.Errorf("%q is %v", text, &p)
		}
	})
}
