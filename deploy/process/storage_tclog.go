package process

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// tcLogHeader begins the log in which MariaDB coordinates the commits of several engines.
const tcLogHeader = "\xfe\x23\x05\x74"

// dropUnfinishedTCLog deletes the tc.log of a stopped server if it lacks its header. A kill during a start leaves
// such a file, with which MariaDB never starts again. It has no commits yet. Any other is needed for the recovery.
func dropUnfinishedTCLog(data string) error {
	path := filepath.Join(data, "tc.log")
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) { // the start explains the second
		return nil
	}
	if err != nil {
		return fileError(path, err)
	}
	defer f.Close()

	header, err := io.ReadAll(io.LimitReader(f, int64(len(tcLogHeader))))
	if err != nil {
		return fileError(path, err)
	}
	if bytes.Equal(header, []byte(tcLogHeader)) {
		return nil
	}
	return os.Remove(path)
}
