package groupapi

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

// helloTimeout bounds the wait for a consumer's first line, and for sending a refusal.
const helloTimeout = 10 * time.Second

// narrowHello reads the first line of a consumer with a narrow token. It returns the input
// to serve, which begins with the hello as it was checked and asks for copies. If it refuses
// the consumer, it answers and returns nil.
func (s *Service) narrowHello(conn net.Conn, in *bufio.Reader, scope *web.Scope, mayWrite bool) *bufio.Reader {
	conn.SetDeadline(time.Now().Add(helloTimeout))
	defer conn.SetDeadline(time.Time{})
	rest := bufio.NewReader(io.LimitReader(in, wire.MaxBody))
	line, err := rest.ReadBytes('\n')
	if err != nil {
		return nil
	}
	var hello struct {
		wire.Consume
		Writable []string `json:"writable,omitempty"` // to which the consumer may forward
	}
	if err = json.Unmarshal(line, &hello); err != nil {
		err = wire.Errorf(wire.CodeMalformed, "cannot read the request: %v", err)
	}
	if err = web.FirstError(err, hello.Validate(), scope.Consume(&hello.Consume), checkStage(&hello.Consume, scope, mayWrite), s.checkRedeploy(&hello.Consume, scope)); err != nil {
		json.NewEncoder(conn).Encode(wire.Consuming{Error: wire.AsError(err)})
		return nil
	}
	hello.Writable = scope.Sources()
	hello.Memory = 0 // shared memory shows the frames of all sources
	var start bytes.Buffer
	json.NewEncoder(&start).Encode(hello)
	io.CopyN(&start, rest, int64(rest.Buffered()))
	return bufio.NewReader(io.MultiReader(&start, in))
}

// checkStage checks that a narrow token may write the sources of a consumer's stage. A name with a
// dot may be an origin or another stage's source, so the agent checks each frame as well.
func checkStage(in *wire.Consume, scope *web.Scope, mayWrite bool) error {
	if !in.Forward {
		return nil
	}
	if !mayWrite {
		return wire.InField("forward", wire.Errorf(wire.CodeForbidden, "a stage writes frames: give its token the role writer"))
	}
	for _, parent := range in.Sources {
		err := scope.Source(string(in.Group) + "." + parent)
		if _, origin, found := strings.Cut(parent, "."); found && err != nil {
			err = scope.Source(string(in.Group) + "." + origin)
		}
		if err != nil {
			return wire.InField("forward", err)
		}
	}
	return nil
}

// checkRedeploy keeps a narrow token from changes that harm a group's other sources. A lower keep_last
// would drop their frames, spread decides their order, and a stage would refuse their consumers.
func (s *Service) checkRedeploy(in *wire.Consume, scope *web.Scope) error {
	if scope == nil || in.Group == "" || in.Transient {
		return nil
	}
	g, found := s.cfg.Store.View().Group(in.Group)
	if !found || g.Permanent || (in.Resumed && g.Revised > 0 && in.Forward == g.Forward) {
		return nil
	}
	if !slices.ContainsFunc(g.Patterns, func(p state.Pattern) bool { return scope.Source(p.Sources) != nil }) {
		return nil
	}

	const shared = "group %s also reads sources that the token does not allow: "
	switch {
	case in.NamesKeepLast() && in.KeepLast < g.KeepLast:
		return wire.InField("keep_last", wire.Errorf(wire.CodeForbidden, shared+"give at least its %d, or none", g.Name, g.KeepLast))
	case in.NamesSpread() && in.Spread != g.Spread:
		return wire.InField("spread", wire.Errorf(wire.CodeForbidden, shared+"leave this setting out", g.Name))
	case in.Forward && !g.Forward:
		return wire.InField("forward", wire.Errorf(wire.CodeForbidden, shared+"give the stage another name", g.Name))
	}
	return nil
}
