// Package personal finds the personal agent: a user's own agent, which programs start when they need it.
// agent/personal/launcher has the agent's side, and its DESIGN.md describes both.
package personal

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// Addr is the address by which clients name the personal agent.
const Addr = "personal"

// AddrFlag returns what a printed command needs at its end to reach the agent that prints it.
func AddrFlag(isPersonal bool) string {
	if isPersonal {
		return " --addr " + Addr
	}
	return ""
}

// RemedyForHome ends each error about a place that cannot hold the agent's data.
const RemedyForHome = "set XDG_DATA_HOME to a directory of your own on a local disk. " + OfferOfTemporary

// OfferOfTemporary ends each error that a temporary agent avoids. Python's client knows such an error by the words
// after the comma, so those never change.
const OfferOfTemporary = "Or give a Python job the option checkpoint_dir, which then starts a temporary agent"

// RemedyForProgram ends each error about a damaged [Home.Program].
const RemedyForProgram = "run framedb agent start, which copies it again"

// maxSocketDir is the longest directory in which the name of any Redis socket still fits a socket's path.
const maxSocketDir = 47

// Home is the absolute path of the personal agent's data directory.
type Home string

// FindHome returns $XDG_DATA_HOME/framedb, which need not exist.
//
// Errors: ErrUnavailable (the user has no home directory).
func FindHome() (Home, error) {
	data := os.Getenv("XDG_DATA_HOME")
	if !filepath.IsAbs(data) { // the XDG specification ignores a relative one
		user, err := os.UserHomeDir()
		if err != nil || !filepath.IsAbs(user) {
			return "", wire.Errorf(wire.CodeUnavailable, "the personal agent has no place for its data, because HOME names no directory: %s", RemedyForHome)
		}
		data = filepath.Join(user, ".local", "share")
	}
	return Home(filepath.Join(data, "framedb")), nil
}

// Join returns the path of a file in the directory.
func (h Home) Join(name string) string { return filepath.Join(string(h), name) }

// Program is the copy of the newest framedb program that has used the directory.
func (h Home) Program() string { return h.Join("bin/framedb") }

// Log is the file of the agent's messages.
func (h Home) Log() string { return h.Join("agent.log") }

// TokensFile has the page's token, in the format of the setting api_tokens_file.
func (h Home) TokensFile() string { return h.Join("tokens") }

// SocketDir has the sockets of the agent and of Redis. If the data directory's path is too long for
// sockets, it is in /tmp. It ignores TMPDIR, on which a terminal and a cron job may disagree.
func (h Home) SocketDir() string {
	if dir := h.Join("sockets"); len(dir) <= maxSocketDir {
		return dir
	}

	sum := sha256.Sum256([]byte(h))
	return fmt.Sprintf("/tmp/framedb-%d-%x", os.Getuid(), sum[:8])
}

// Socket is the agent's unix socket. No node tag has its name, because none begins with an underscore.
func (h Home) Socket() string { return filepath.Join(h.SocketDir(), "_agent.sock") }

// Token returns the page's token. The agent makes a new one at each start.
func (h Home) Token() (string, error) {
	text, err := os.ReadFile(h.TokensFile())
	if err != nil {
		return "", err
	}

	words := strings.Fields(string(text))
	if len(words) != 3 {
		return "", fmt.Errorf("%s is damaged: framedb agent stop ends the agent, and its next start writes a new file", h.TokensFile())
	}
	return words[2], nil
}

// CheckOwn makes sure that no other user has made a directory, as anyone can in /tmp.
//
// Errors: that of os.Lstat; ErrUnavailable.
func CheckOwn(dir string) error {
	info, err := os.Lstat(dir)
	if err != nil {
		return err
	}

	if !info.IsDir() || !isOwn(info) {
		return wire.Errorf(wire.CodeUnavailable, "%s is not a directory of your own: %s", dir, RemedyForHome)
	}
	return nil
}
