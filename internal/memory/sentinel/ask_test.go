package sentinel

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/wire"
)

func TestSilentSentinelsCauseNoDelay(t *testing.T) {
	refused := Report{Err: wire.ErrUnavailable}
	for name, c := range map[string]struct {
		answers []Report
		want    time.Duration // on the fake clock
	}{
		"one of three silent": {[]Report{{}, {}}, 0},
		"two of three silent": {[]Report{{}}, majorityGrace},
		"two of three refuse": {[]Report{refused, {}, refused}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := &poll{ctx: t.Context(), total: 3, pending: 3, answers: make(chan Report, 3)}
			for _, r := range c.answers {
				p.answers <- r
			}
			start := time.Now()
			if got := p.majority(); len(got) != len(c.answers) || time.Since(start) != c.want {
				t.Errorf("%s: %d reports after %v, want %d after %v", name, len(got), time.Since(start), len(c.answers), c.want)
			}
		})
	}
}
