package cluster

import (
	"context"
	"log"
	"log/slog"
	"strings"
)

// lineLogger adapts slog to the *log.Logger that memberlist needs. memberlist starts each
// line with its level: "[WARN] memberlist: …".
func lineLogger(to *slog.Logger) *log.Logger { return log.New(lineWriter{to}, "", 0) }

type lineWriter struct{ log *slog.Logger }

// Write gets one line at a time.
func (w lineWriter) Write(line []byte) (int, error) {
	level, msg := splitLine(strings.TrimSpace(string(line)))
	w.log.Log(context.Background(), level, msg+keyHint(msg))
	return len(line), nil
}

// splitLine splits a line into level and message. [INFO] and untagged lines become debug
// messages.
func splitLine(line string) (slog.Level, string) {
	level := slog.LevelDebug
	tag, msg, ok := strings.Cut(line, "] ")
	if !ok || !strings.HasPrefix(tag, "[") {
		return level, line
	}
	switch tag[1:] {
	case "WARN":
		level = slog.LevelWarn
	case "ERR", "ERROR":
		level = slog.LevelError
	}
	return level, strings.TrimPrefix(msg, "memberlist: ")
}

// isOtherKey recognizes memberlist's message about another key, which has no error type.
func isOtherKey(msg string) bool { return strings.Contains(msg, "keys could decrypt") }

// otherSecret explains a message for which isOtherKey is true.
const otherSecret = "the other agent has another secret: give all agents the same secret_file"

// keyHint explains memberlist's messages about encryption.
func keyHint(msg string) string {
	switch {
	case isOtherKey(msg):
		return " (" + otherSecret + ")"
	case strings.Contains(msg, "remote state is not encrypted"):
		return " (the other agent has no secret: upgrade it)"
	}
	return ""
}
