package process

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

const (
	// identityName lies among the data files, so that it is created, moved and restored with them.
	identityName = "framedb-bucket"
	// stampTableName is MariaDB's file of a table that only the database of a bucket has.
	stampTableName = wire.DefaultDatabase + "/framedb_bucket.frm"
)

// writeIdentity names the bucket in a new data directory. It does nothing for another instance.
func writeIdentity(dataDir string, spec *wire.StorageSpec) error {
	if spec.Bodies == nil {
		return nil
	}
	return writeFile(filepath.Join(dataDir, identityName), []byte(spec.Bodies.Identity+"\n"))
}

// observeData says whose the data is. It needs no running server.
func (s *storage) observeData() (deploy.StorageData, error) {
	if _, err := os.Stat(s.data()); errors.Is(err, fs.ErrNotExist) {
		return deploy.StorageData{}, nil
	}

	identity, err := os.ReadFile(filepath.Join(s.data(), identityName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return deploy.StorageData{}, fmt.Errorf("read whose database it is: %w", err)
	}

	data := deploy.StorageData{Place: s.dir, Bucket: strings.TrimSpace(string(identity))}
	if data.Bucket == "" {
		if _, err := os.Stat(filepath.Join(s.data(), stampTableName)); err == nil {
			data.Bucket = deploy.UnknownBucket
		}
	}
	return data, nil
}
