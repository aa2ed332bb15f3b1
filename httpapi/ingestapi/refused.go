package ingestapi

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
)

const (
	// refusalThreshold is how many refusals in a row make a sender worth reporting.
	refusalThreshold = 3
	// refusalTTL is how long a sender is remembered after its latest refusal.
	refusalTTL = 10 * time.Minute
	// maxRefused bounds the remembered senders, and maxFindings those that get a finding.
	maxRefused, maxFindings = 1000, 20
	maxReason               = 500
)

// sender is a program that sends frames of a source. It outlives its connections.
type sender struct {
	source wire.SourceID
	name   string
}

// program matches the first product of a User-Agent, as far as it is safe to print.
var program = regexp.MustCompile(`^[A-Za-z0-9/._-]{0,40}`)

func senderOf(source string, r *http.Request) sender {
	name, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		name = "unix socket"
	}
	if product := program.FindString(r.UserAgent()); product != "" {
		name += " (" + product + ")"
	}
	return sender{wire.SourceID(source), name}
}

// streak holds the refusals since a sender's last accepted frame.
type streak struct {
	frames int64
	reason string
	at     time.Time
}

// refusals finds senders whose frames are all refused. Cameras and video tools never read
// their results, so nobody else would notice.
type refusals struct {
	mu      sync.Mutex
	streaks map[sender]streak // guarded by mu
}

// record records the result of a frame, or of a request that had none. Temporary errors are
// ignored, because the sender is not their cause.
func (r *refusals) record(from sender, err *wire.Error, now time.Time) {
	if err != nil && (mayRepeat(err) || err.Code == wire.CodeInternal || from.source.Validate() != nil) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		delete(r.streaks, from)
		return
	}
	s, known := r.streaks[from]
	if !known || now.Sub(s.at) >= refusalTTL {
		s = streak{}
		if r.expireLocked(now); len(r.streaks) >= maxRefused {
			return
		}
	}
	r.streaks[from] = streak{s.frames + 1, strings.ToValidUTF8(err.Message[:min(len(err.Message), maxReason)], ""), now}
}

func (r *refusals) expireLocked(now time.Time) {
	maps.DeleteFunc(r.streaks, func(_ sender, s streak) bool { return now.Sub(s.at) >= refusalTTL })
}

func (r *refusals) list(node wire.NodeName, now time.Time) (all []wire.RefusedSender) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expireLocked(now)
	for from, s := range r.streaks {
		if s.frames >= refusalThreshold {
			all = append(all, wire.RefusedSender{Source: from.source, Node: node, Sender: from.name, Frames: s.frames, Reason: s.reason})
		}
	}
	slices.SortFunc(all, func(a, b wire.RefusedSender) int {
		return cmp.Or(cmp.Compare(a.Source, b.Source), cmp.Compare(a.Sender, b.Sender))
	})
	return all
}

// Refused returns the senders whose recent frames were all refused.
func (s *Service) Refused() []wire.RefusedSender { return s.refusals.list(s.cfg.Node, time.Now()) }

// Findings reports the senders of Refused.
func (s *Service) Findings() (list []wire.Finding) {
	all := s.Refused()
	for _, r := range all[:min(len(all), maxFindings)] {
		list = append(list, wire.Finding{Grade: wire.GradeWrong, Notice: true, Check: findings.Ingest, Node: r.Node, Source: r.Source,
			What:   fmt.Sprintf("node %s refuses all frames that %s sends for source %s: %s", r.Node, r.Sender, r.Source, r.Reason),
			Remedy: "Correct the sender or the source's settings. The sender may not have noticed.", Command: "framedb ingest status " + string(r.Source)})
	}
	return list
}

// RegisterMetrics registers the number of refused senders.
func (s *Service) RegisterMetrics(to prometheus.Registerer) error {
	return to.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "framedb_ingest_refused_senders", Help: "Senders whose recent frames were all refused.",
	}, func() float64 { return float64(len(s.Refused())) }))
}
