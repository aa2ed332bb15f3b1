package groups

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/membership"
)

// groupTimes holds the histograms of one group. They are nil for a group without a name.
type groupTimes struct{ took, age prometheus.Observer }

func (m *hubMetrics) timesOf(g wire.GroupName) groupTimes {
	if g.Anonymous() {
		return groupTimes{}
	}
	return groupTimes{m.took.WithLabelValues(string(g)), m.age.WithLabelValues(string(g))}
}

// observe records how long a finished frame took.
func (t groupTimes) observe(h *membership.Held, now time.Time) {
	if t.took == nil {
		return
	}

	took, age := h.Times(now)
	t.took.Observe(took.Seconds())
	t.age.Observe(age.Seconds())
}
