package jobs

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/jobtest"
)

// The content of an object begins with what it does to a worker.
const (
	kindFine  = "fine"
	kindBad   = "bad"   // the function fails
	kindFatal = "fatal" // the worker dies
)

func isFine(content []byte) bool { return bytes.HasPrefix(content, []byte(kindFine)) }

// resultOf is the job's function. It needs only the checksum of what was read, so any result can be
// checked against its own metadata. Some results are long enough to be sent in parts.
func resultOf(version string, input objects.Sum) []byte {
	line := fmt.Appendln(nil, version, input)
	if input[0]%16 == 0 {
		return bytes.Repeat(line, 5000)
	}
	return line
}

// program is one life of a worker.
type program struct {
	agent *agenttest.Agent
	job   string
	hello jobwire.Hello
	// life is how many items it starts. It dies while it has the last of them.
	life int
	// function is shared with the other programs of its round.
	function *function
	// breaksAfter is after how many results all its calls fail, or 0. results counts them.
	breaksAfter, results int
	// survives is true if it fails the objects that would kill it.
	survives bool

	// mostAhead is the most items that it has got at once.
	mostAhead int

	conn     *jobtest.Worker
	incoming []*jobwire.Message
}

// run returns the agent's last message, or nil if the program or its connection has died.
func (p *program) run(ctx context.Context) *jobwire.Message {
	conn, err := jobtest.Connect(p.agent.Socket(), p.job, p.hello)
	if err != nil {
		return nil
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	p.conn = conn

	for {
		m, err := conn.Receive()
		switch {
		case err != nil:
			return nil
		case m.Op == jobwire.OpEnd, m.Op == jobwire.OpError:
			return m
		case m.Op != jobwire.OpItem:
			continue
		}

		p.incoming = append(p.incoming, m)
		p.mostAhead = max(p.mostAhead, len(p.incoming))
		if !m.More && !p.processAll() {
			return nil
		}
	}
}

// processAll returns false if the program has died.
func (p *program) processAll() bool {
	for len(p.incoming) > 0 {
		size := min(p.hello.Batch, len(p.incoming))
		if alone := slices.IndexFunc(p.incoming[:size], func(m *jobwire.Message) bool { return m.Item.Alone }); alone >= 0 {
			size = max(alone, 1)
		}

		batch := p.incoming[:size]
		p.incoming = p.incoming[size:]
		if !p.processBatch(batch) {
			return false
		}
	}
	return true
}

func (p *program) processBatch(batch []*jobwire.Message) bool {
	var ids []uint64
	for _, m := range batch {
		ids = append(ids, m.ID)
	}
	p.conn.Start(ids...)

	p.life -= len(batch)
	var answers []jobwire.Message
	for _, m := range batch {
		answer, isFatal := p.process(m)
		if isFatal || p.life <= 0 {
			return false
		}
		answers = append(answers, answer)
	}

	for _, answer := range answers {
		for len(answer.Data) > 50_000 {
			part := answer
			part.Data, part.More, answer.Data = answer.Data[:50_000], true, answer.Data[50_000:]
			p.conn.Send(part)
		}
		p.conn.Send(answer)
	}
	return true
}

func (p *program) process(m *jobwire.Message) (answer jobwire.Message, isFatal bool) {
	content := m.Data
	if !m.Item.Inline {
		header := http.Header{"If-Match": {`"` + m.Item.Checksum + `"`}}
		res, body, err := p.agent.Request(http.MethodGet, "/v1/framedbs/"+string(m.Item.Bucket)+"/objects/"+m.Item.Key, header, nil)

		switch {
		case res != nil && (res.StatusCode == http.StatusPreconditionFailed || res.StatusCode == http.StatusNotFound):
			return jobwire.Message{Op: jobwire.OpReturn, ID: m.ID, Changed: true}, false
		case err != nil:
			return jobwire.Message{Op: jobwire.OpReturn, ID: m.ID, Message: err.Error()}, false
		}
		content = body
	}

	isFatal = bytes.HasPrefix(content, []byte(kindFatal))
	switch {
	case p.breaksAfter > 0 && p.results >= p.breaksAfter:
		return jobwire.Message{Op: jobwire.OpFail, ID: m.ID, Message: "the worker is broken"}, false
	case p.function.refuses():
		return jobwire.Message{Op: jobwire.OpFail, ID: m.ID, Message: "the service is down"}, false
	case bytes.HasPrefix(content, []byte(kindBad)), isFatal && p.survives:
		return jobwire.Message{Op: jobwire.OpFail, ID: m.ID, Message: "it is bad"}, false
	}

	p.results++
	p.function.noteSuccess(call{place{string(m.Item.Bucket), m.Item.Key}, p.hello.Version, m.Item.Checksum})
	result := resultOf(p.hello.Version, objects.SumOf(content))
	return jobwire.Message{Op: jobwire.OpResult, ID: m.ID, Data: result}, isFatal
}
