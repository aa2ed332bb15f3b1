package raftstore

import (
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
)

// Raft warns with noPeers on every node that has no configuration yet. That is normal
// during a first start, and does not tell an operator what is missing.
const (
	noPeers   = "no known peers, aborting election"
	notJoined = "waiting to join a deployment; if this persists, check the settings join and expect, or run framedb doctor"
)

// raftLogger adapts slog to hclog. Raft logs each election, snapshot and connection at
// info level, which becomes debug here.
type raftLogger struct {
	log     *slog.Logger
	name    string
	implied []any
	// expected is set while the next warning is one that electNow causes.
	expected atomic.Bool
	repeats  repeats
}

var _ hclog.Logger = (*raftLogger)(nil)

// expectWarning lowers the next warning to debug level.
func (l *raftLogger) expectWarning() { l.expected.Store(true) }

// Log maps the level and the arguments. It lowers repeated errors about a peer to debug level.
func (l *raftLogger) Log(level hclog.Level, msg string, args ...any) {
	to := slogLevel(level)
	if msg == noPeers {
		to, msg = slog.LevelInfo, notJoined
	}
	if to == slog.LevelWarn && l.expected.CompareAndSwap(true, false) {
		to = slog.LevelDebug
	}

	if to == slog.LevelError {
		if folded, due := l.repeats.admit(msg, args, time.Now()); !due {
			to = slog.LevelDebug
		} else if folded > 0 {
			args = append(slices.Clip(args), "repeats", folded)
		}
	}

	if !l.log.Enabled(context.Background(), to) {
		return
	}
	l.log.Log(context.Background(), to, msg, plain(args)...)
}

// plain converts hclog.Format values to strings.
func plain(args []any) []any {
	out := make([]any, len(args))
	for i, a := range args {
		if f, ok := a.(hclog.Format); ok && len(f) > 0 {
			a = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
		out[i] = a
	}
	return out
}

func slogLevel(level hclog.Level) slog.Level {
	switch {
	case level >= hclog.Error:
		return slog.LevelError
	case level == hclog.Warn:
		return slog.LevelWarn
	case level == hclog.Trace:
		return slog.LevelDebug - 4
	}
	return slog.LevelDebug
}

func (l *raftLogger) Trace(msg string, args ...any) { l.Log(hclog.Trace, msg, args...) }
func (l *raftLogger) Debug(msg string, args ...any) { l.Log(hclog.Debug, msg, args...) }
func (l *raftLogger) Info(msg string, args ...any)  { l.Log(hclog.Info, msg, args...) }
func (l *raftLogger) Warn(msg string, args ...any)  { l.Log(hclog.Warn, msg, args...) }
func (l *raftLogger) Error(msg string, args ...any) { l.Log(hclog.Error, msg, args...) }

func (l *raftLogger) enabled(level hclog.Level) bool {
	return l.log.Enabled(context.Background(), slogLevel(level))
}

func (l *raftLogger) IsTrace() bool { return l.enabled(hclog.Trace) }
func (l *raftLogger) IsDebug() bool { return l.enabled(hclog.Debug) }
func (l *raftLogger) IsInfo() bool  { return l.enabled(hclog.Info) }
func (l *raftLogger) IsWarn() bool  { return l.enabled(hclog.Warn) }
func (l *raftLogger) IsError() bool { return l.enabled(hclog.Error) }

// GetLevel is the lowest level that is logged.
func (l *raftLogger) GetLevel() hclog.Level {
	for _, level := range []hclog.Level{hclog.Trace, hclog.Debug, hclog.Warn} {
		if l.enabled(level) {
			return level
		}
	}
	return hclog.Error
}

// SetLevel does nothing: slog's handler decides.
func (l *raftLogger) SetLevel(hclog.Level) {}

func (l *raftLogger) Name() string       { return l.name }
func (l *raftLogger) ImpliedArgs() []any { return l.implied }

// With returns a logger that adds args to each message.
func (l *raftLogger) With(args ...any) hclog.Logger {
	return &raftLogger{log: l.log.With(plain(args)...), name: l.name, implied: append(l.implied[:len(l.implied):len(l.implied)], args...)}
}

// Named does not pass the name on; all of Raft is one component.
func (l *raftLogger) Named(name string) hclog.Logger { return l.ResetNamed(name) }

func (l *raftLogger) ResetNamed(name string) hclog.Logger {
	return &raftLogger{log: l.log, name: name, implied: l.implied}
}

func (l *raftLogger) StandardLogger(*hclog.StandardLoggerOptions) *log.Logger {
	return slog.NewLogLogger(l.log.Handler(), slog.LevelDebug)
}

func (l *raftLogger) StandardWriter(o *hclog.StandardLoggerOptions) io.Writer {
	return l.StandardLogger(o).Writer()
}
