package launcher

import (
	"fmt"
	"io"
	"os"

	"github.com/zeebo/xxh3"
	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/internal/lib/personal"
)

func checksumOf(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()

	hash := xxh3.New()
	if _, err := io.Copy(hash, file); err != nil {
		return "", err
	}
	return fmt.Sprintf("%016x", hash.Sum64()), nil
}

// discardIfDamaged removes the home's copy unless it is as it was installed. The caller has the turn.
func discardIfDamaged(home personal.Home) error {
	installed, found := installedBuild(home)
	if !found || installed.Checksum == "" { // install replaces such a copy
		return nil
	}

	sum, _ := checksumOf(home.Program()) // a file that cannot be read has none
	if sum == installed.Checksum && unix.Access(home.Program(), unix.X_OK) == nil {
		return nil
	}

	isOwn := isInstalled(home)
	if err := os.Remove(home.Program()); err != nil {
		return explainWrite(err)
	}
	if isOwn {
		return fmt.Errorf("its program %s was damaged, and has been removed: %s", home.Program(), personal.RemedyForProgram)
	}
	return nil
}
