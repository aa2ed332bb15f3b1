package main

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/atomicfile"
)

// plainFiles is the limit for a store on disk: a folder that the calling program reads and writes. A put
// syncs its file and the folder. There are neither checksums nor metadata.
type plainFiles struct{ dir string }

func (b *bench) plainFileWay() *objectWay {
	p := plainFiles{b.tempDir()}
	return objectCalls{put: p.put, get: p.get, delete: p.delete}.way("plain file", nil)
}

func (p plainFiles) put(key string, data []byte) error {
	file, err := os.Create(filepath.Join(p.dir, key))
	if err != nil {
		return err
	}

	_, err = file.Write(data)
	return errors.Join(err, file.Sync(), file.Close(), atomicfile.SyncDir(p.dir))
}

func (p plainFiles) get(key string, part *objects.Range, buffer []byte) error {
	file, err := os.Open(filepath.Join(p.dir, key))
	if err != nil {
		return err
	}
	defer file.Close()

	var offset int64
	if part != nil {
		offset = part.Offset
	}
	return errOf(file.ReadAt(buffer, offset))
}

func (p plainFiles) delete(key string) error { return os.Remove(filepath.Join(p.dir, key)) }
