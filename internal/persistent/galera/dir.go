package galera

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/framedb/framedb/internal/lib/atomicfile"
)

// A member's directory has the files of a plain instance, and these:
//
//	member.json                 Notes
//	galera.pem                  the instance's certificate and key
//	probe                       shows that the disk does not hang
//	check.json                  where the slow check of the pages goes on
//	data/framedb-ticket         Ticket
//	data/framedb-damage         Dir.Damage
//	data.incoming/              a full copy that is being received
//	data.era-ERA.TIME/          a database that was set aside
const (
	dataName        = "data"
	notesName       = "member.json"
	certificateName = "galera.pem"
	probeName       = "probe"
	ticketName      = "framedb-ticket"
	damageName      = "framedb-damage"
	bookmarkName    = "check.json"
	logName         = "mariadbd.log"
	incomingName    = "data.incoming"
	setAsidePrefix  = "data.era-"
	grastateName    = "grastate.dat"
)

// Dir is the path of a member's directory.
type Dir string

func (d Dir) join(names ...string) string { return filepath.Join(string(d), filepath.Join(names...)) }

// Notes is what a member's agent must remember across its restarts.
type Notes struct {
	// Order is the number of the latest order that the agent has begun to obey.
	Order uint64 `json:"order"`
	// Era, Version and Parameters are those of the latest start.
	Version    Version `json:"version,omitempty"`
	Era        uint64  `json:"era,omitempty"`
	Parameters string  `json:"parameters,omitempty"`
	// Password is that of the agent's own account in this server.
	Password string `json:"password,omitempty"`
	// Bucket is the identity of the bucket whose database this is, if any.
	Bucket string `json:"bucket,omitempty"`
}

// Ticket marks a database as complete. It lies among the database's files, so that it moves with them.
type Ticket struct {
	Ticket string `json:"ticket"`
	// Era is the latest era in which the database was started.
	Era uint64 `json:"era"`
}

// Notes returns the zero value if there are none.
func (d Dir) Notes() (notes Notes, err error) {
	err = readJSON(d.join(notesName), &notes)
	return notes, err
}

// Ticket returns the zero value if there is none.
func (d Dir) Ticket() (ticket Ticket, err error) {
	err = readJSON(d.join(dataName, ticketName), &ticket)
	return ticket, err
}

// WriteNotes replaces the notes, and syncs them.
func (d Dir) WriteNotes(notes Notes) error { return writeJSON(d.join(notesName), notes) }

// WriteTicket replaces the ticket, and syncs it.
func (d Dir) WriteTicket(ticket Ticket) error { return writeJSON(d.join(dataName, ticketName), ticket) }

// DeleteTicket must precede a start without Galera, after which the database is no longer the member's.
func (d Dir) DeleteTicket() error {
	if err := os.RemoveAll(d.join(dataName, ticketName)); err != nil {
		return err
	}
	return atomicfile.SyncDir(d.join(dataName))
}

// WriteCertificate stores the result of NewCertificate.
func (d Dir) WriteCertificate(pem string) error {
	return atomicfile.Write(d.join(certificateName), []byte(pem), 0o600)
}

// Probe writes and syncs a small file.
func (d Dir) Probe() error { return atomicfile.Write(d.join(probeName), []byte("\n"), 0o600) }

// Size returns the bytes of the database. It leaves out what cannot be read.
func (d Dir) Size() (bytes int64) {
	_ = filepath.WalkDir(d.join(dataName), func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return nil
		}
		if info, err := entry.Info(); err == nil {
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}

func readJSON(path string, value any) error {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	if err := json.Unmarshal(text, value); err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	return nil
}

func writeJSON(path string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return atomicfile.Write(path, text, 0o600)
}

// SetAside renames a stopped member's database, if it has a ticket. Without one it was never complete,
// or a full copy has begun to replace it, so it is deleted.
func (d Dir) SetAside() error {
	if err := d.DeleteIncoming(); err != nil {
		return err
	}

	aside, isComplete := d.asidePath()
	if !isComplete {
		return os.RemoveAll(d.join(dataName))
	}

	if err := os.Rename(d.join(dataName), aside); err != nil {
		return err
	}
	return atomicfile.SyncDir(string(d))
}

// asidePath returns where the database should be set aside. One whose ticket cannot be read may be complete.
func (d Dir) asidePath() (path string, isComplete bool) {
	ticket, unreadable := d.Ticket()
	name := fmt.Sprintf("%s%d.%s", setAsidePrefix, ticket.Era, time.Now().UTC().Format("20060102T150405.000Z"))
	return d.join(name), unreadable != nil || ticket.Ticket != ""
}

// DeleteIncoming deletes what an interrupted full copy has left. The server must be stopped, or be the one that asks for a copy.
func (d Dir) DeleteIncoming() error { return os.RemoveAll(d.join(incomingName)) }

// DeleteSetAside deletes the databases that were set aside, if their era allows it. It reports whether any are left.
func (d Dir) DeleteSetAside(mayDelete func(era uint64) bool) (hasMore bool, err error) {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return true, err
	}

	for _, entry := range entries {
		var era uint64
		if _, err := fmt.Sscanf(entry.Name(), setAsidePrefix+"%d.", &era); err != nil {
			continue
		}

		if !mayDelete(era) {
			hasMore = true
		} else if err := os.RemoveAll(d.join(entry.Name())); err != nil {
			return true, err
		}
	}
	return hasMore, nil
}

var (
	savedSeqno  = regexp.MustCompile(`(?m)^seqno:.*$`)
	clearedUUID = regexp.MustCompile(`(?m)^uuid:\s*[-0]+$`)
)

// NeedsCopy reports whether Galera has given up the database of a stopped server. It does that when the other
// members vote it out, and when a transfer fails.
func (d Dir) NeedsCopy() bool {
	saved, _ := os.ReadFile(d.join(dataName, grastateName)) // then Galera decides at the start
	return clearedUUID.Match(saved)
}

// PrepareState makes Galera start at the position that InnoDB has, whatever it saved when it stopped.
func (d Dir) PrepareState(options Options) error {
	path := d.join(dataName, grastateName)
	if options.Position.UUID == "" {
		return os.RemoveAll(path) // Galera then begins a new history
	}
	if len(options.Peers) == 0 {
		lines := []string{"# GALERA saved state", "version: 2.1", "uuid: " + options.Position.UUID, "seqno: -1", "safe_to_bootstrap: 1", ""}
		return atomicfile.Write(path, []byte(strings.Join(lines, "\n")), 0o600)
	}

	// A joining member keeps the saved UUID. Galera has cleared it if it knows that the database needs a full copy.
	saved, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return atomicfile.Write(path, savedSeqno.ReplaceAll(saved, []byte("seqno: -1")), 0o600)
}
