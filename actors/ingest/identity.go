package ingest

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/atomicfile"
)

// identity distinguishes spool directories and agent starts, so that no sequence number of
// a partition is used twice.
type identity struct {
	// Spool is random, chosen when the directory is made.
	Spool uint32 `json:"spool"`
	// Epoch grows with each start. It is the start time in Unix milliseconds, or the previous
	// epoch plus one if that is greater.
	Epoch uint64 `json:"epoch"`
}

const identityFile = "identity"

// openIdentity starts a new epoch. Without a directory, it creates a new identity.
func openIdentity(dir string) (identity, error) {
	var random [4]byte
	rand.Read(random[:]) // it never fails
	id := identity{Spool: binary.BigEndian.Uint32(random[:])}
	if dir == "" {
		id.Epoch = uint64(time.Now().UnixMilli())
		return id, nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return id, fmt.Errorf("ingest: %w", err)
	}
	path := filepath.Join(dir, identityFile)
	text, err := os.ReadFile(path)
	switch {
	case err == nil:
		if err := json.Unmarshal(text, &id); err != nil {
			return id, fmt.Errorf("ingest: %s is damaged (%w): if you remove it, spooled frames that were written just before the agent ended may be stored twice", path, err)
		}
	case !errors.Is(err, fs.ErrNotExist):
		return id, fmt.Errorf("ingest: %w", err)
	}
	id.Epoch = max(id.Epoch+1, uint64(time.Now().UnixMilli()))
	return id, storeIdentity(path, id)
}

func storeIdentity(path string, id identity) error {
	text, err := json.Marshal(id)
	if err == nil {
		err = atomicfile.Write(path, text, 0o666)
	}
	if (errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)) && overwrite(path, text) == nil {
		return nil
	}
	if err != nil {
		return fmt.Errorf("ingest: %w", err)
	}
	return nil
}

// overwrite changes an existing file in place, which needs no free space unless the file
// system copies on write. The text must fit into one sector, so that a power loss cannot tear it.
func overwrite(path string, text []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.Write(text); err != nil {
		return err
	}
	if err := f.Truncate(int64(len(text))); err != nil {
		return err
	}
	return f.Sync()
}

// spoolOf returns the directory of a partition: <target>/<source>. Both names are safe in a
// path; see wire.NodeTag and wire.SourceID.
func spoolOf(dir string, key partitionKey) string {
	return filepath.Join(dir, string(key.target), string(key.source))
}

// spooledPartitions returns the partitions that have a spool directory.
func spooledPartitions(dir string) ([]partitionKey, error) {
	if dir == "" {
		return nil, nil
	}
	paths, err := fs.Glob(os.DirFS(dir), "*:*/*")
	if err != nil {
		return nil, fmt.Errorf("ingest: %w", err)
	}
	var keys []partitionKey
	for _, path := range paths {
		key := partitionKey{wire.SourceID(filepath.Base(path)), TargetName(filepath.Base(filepath.Dir(path)))}
		if kind, name, _ := strings.Cut(string(key.target), ":"); kind != "" && name != "" && key.source.Validate() == nil {
			keys = append(keys, key)
		}
	}
	return keys, nil
}
