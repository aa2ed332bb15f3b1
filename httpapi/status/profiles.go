package status

import (
	"bytes"
	"context"
	"io"
	"runtime/pprof"
	"runtime/trace"
	"strings"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/retry"
)

// A recording stays in memory until it ends, and a trace grows by megabytes a second.
const (
	maxProfileSeconds = 300
	maxTraceSeconds   = 10
)

const plainText = "text/plain; charset=utf-8"

// Profile serves Go's runtime profiles under their usual names, only on the unix socket. It does not use
// net/http/pprof, whose import would publish them on the default mux of each program that embeds an agent.
func (s *Service) Profile(c *gin.Context) (web.Reply, error) {
	if !web.OnSocket(c.Request) {
		return web.Reply{}, wire.Errorf(wire.CodeNotFound, "profiles are served only on the agent's unix socket: use curl --unix-socket")
	}

	switch name := strings.TrimPrefix(c.Param("profile"), "/"); name {
	case "":
		return listProfiles(), nil
	case "profile":
		return s.record(c, recorder{start: pprof.StartCPUProfile, stop: pprof.StopCPUProfile, defaultSeconds: 30, maxSeconds: maxProfileSeconds})
	case "trace":
		return s.record(c, recorder{start: trace.Start, stop: trace.Stop, defaultSeconds: 1, maxSeconds: maxTraceSeconds})
	default:
		return snapshot(c, name)
	}
}

func listProfiles() web.Reply {
	names := []byte("profile\ntrace\n")
	for _, profile := range pprof.Profiles() {
		names = append(names, profile.Name()+"\n"...)
	}
	return web.Reply{ContentType: plainText, Raw: names}
}

// snapshot returns a profile that the runtime keeps at all times, such as the heap's.
func snapshot(c *gin.Context, name string) (web.Reply, error) {
	profile := pprof.Lookup(name)
	if profile == nil {
		return web.Reply{}, wire.Errorf(wire.CodeNotFound, "there is no profile %q: /debug/pprof lists them", web.Clip(name))
	}
	debug, err := web.ParseUint(c.Request.URL.Query(), "debug", 0, 0, 2)
	if err != nil {
		return web.Reply{}, err
	}

	contentType := web.ContentRaw
	if debug > 0 {
		contentType = plainText
	}
	var out bytes.Buffer
	err = profile.WriteTo(&out, int(debug))
	return web.Reply{ContentType: contentType, Raw: out.Bytes()}, err
}

// recorder makes a profile that covers a period. start fails while another recording runs.
type recorder struct {
	start                      func(io.Writer) error
	stop                       func()
	defaultSeconds, maxSeconds uint64
}

// record ends early if the client disconnects or the agent stops.
func (s *Service) record(c *gin.Context, r recorder) (web.Reply, error) {
	seconds, err := web.ParseUint(c.Request.URL.Query(), "seconds", r.defaultSeconds, 1, r.maxSeconds)
	if err != nil {
		return web.Reply{}, err
	}

	ctx, cancel := context.WithCancel(c.Request.Context())
	defer cancel()
	defer context.AfterFunc(s.cfg.Stopping, cancel)()

	var out bytes.Buffer
	if err := r.start(&out); err != nil {
		return web.Reply{}, wire.Errorf(wire.CodeConflict, "%v: wait until that recording has ended", err)
	}
	retry.Sleep(ctx, time.Duration(seconds)*time.Second)
	r.stop()
	return web.Reply{ContentType: web.ContentRaw, Raw: out.Bytes()}, nil
}
