package datadir

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/feature"
)

// storedFormat returns 0 if the file is missing or damaged. The Raft log has the format too.
func storedFormat(path string) int {
	text, _ := os.ReadFile(filepath.Join(path, FormatFile))
	format, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return format
}

func checkFormat(path string) error { return RefuseFormat(path, storedFormat(path)) }

// RefuseFormat returns an ErrConflict if the data in a directory has a format that this version does not know.
func RefuseFormat(path string, format int) error {
	if format <= feature.Format {
		return nil
	}

	return wire.InField("data_dir", wire.Errorf(wire.CodeConflict,
		"%s has data format %d, but this version of FrameDB knows only up to %d. The data is intact: start the newer version again", path, format, feature.Format))
}

// Format returns the format that [Dir.KeepFormat] has noted, or 0.
func (d *Dir) Format() int { return storedFormat(d.path) }

// KeepFormat notes that all agents have reached a format. It never lowers the note.
func (d *Dir) KeepFormat(format int) error {
	if format <= storedFormat(d.path) {
		return nil
	}
	return d.Write(d.Join(FormatFile), strconv.Itoa(format)+"\n")
}
