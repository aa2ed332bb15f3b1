package web

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics holds the HTTP metrics. The route label is a path template, which bounds its
// cardinality. Unmatched requests use "unknown".
type metrics struct {
	requests *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
	inFlight prometheus.Gauge
	streams  prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	m := &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "framedb_http_requests_total", Help: "Completed requests, by method, route template and status.",
		}, []string{"method", "route", "status"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "framedb_http_request_seconds", Help: "Request duration, by method and route template, including blocking waits.",
			Buckets: []float64{.0001, .0005, .001, .005, .01, .05, .1, .5, 1, 5, 30, 120},
		}, []string{"method", "route"}),
		inFlight: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "framedb_http_requests_in_flight", Help: "Requests in progress.",
		}),
		streams: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "framedb_http_event_streams", Help: "Open event streams.",
		}),
	}
	for _, c := range []prometheus.Collector{m.requests, m.seconds, m.inFlight, m.streams} {
		if err := reg.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// routeMetrics are the metrics of one route, looked up once.
type routeMetrics struct {
	*metrics
	method, route string
	ok            prometheus.Counter // status 200, by far the most frequent
	seconds       prometheus.Observer
}

func (m *metrics) forRoute(method, route string) routeMetrics {
	return routeMetrics{
		metrics: m, method: method, route: route,
		ok:      m.requests.WithLabelValues(method, route, "200"),
		seconds: m.seconds.WithLabelValues(method, route),
	}
}

func (m *routeMetrics) observe(status int, elapsed time.Duration) {
	m.seconds.Observe(elapsed.Seconds())
	if status == 200 {
		m.ok.Inc()
		return
	}
	m.requests.WithLabelValues(m.method, m.route, strconv.Itoa(status)).Inc()
}
