package launcher

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"github.com/framedb/framedb/internal/lib/atomicfile"
	"github.com/framedb/framedb/internal/lib/feature"
	"github.com/framedb/framedb/internal/lib/personal"
)

// ownProgram is this program, also after an upgrade has replaced or removed its file.
const ownProgram = "/proc/self/exe"

// build describes a framedb program. That of the home's copy is stored beside it, as JSON.
type build struct {
	Level   feature.Level `json:"level"`
	Version string        `json:"version"`
	// Modified is the time of the original file, in nanoseconds since 1970.
	Modified int64 `json:"modified"`
	// Checksum is the XXH3-64 of the file, in hexadecimal. Data formats before 10 have none.
	Checksum string `json:"checksum,omitempty"`
}

// isNewerThan puts the feature level first, because an agent cannot open the data of a higher one. The
// files' times decide only for a build without a version.
func (b build) isNewerThan(other build) bool {
	if b.Level != other.Level {
		return b.Level > other.Level
	}

	mine, theirs := rankOf(b.Version), rankOf(other.Version)
	if mine == nil || theirs == nil {
		return b.Modified > other.Modified
	}
	return slices.Compare(mine, theirs) > 0
}

var versionForm = regexp.MustCompile(`^v(\d+)\.(\d+)\.(\d+)(?:-(dev|rc)(\d+))?$`)

// rankOf returns numbers that sort as versions do, or nil for a text that no release has.
func rankOf(version string) (rank []uint64) {
	parts := versionForm.FindStringSubmatch(version)
	if parts == nil {
		return nil
	}

	const stage = 4
	parts[stage] = map[string]string{"dev": "0", "rc": "1", "": "2"}[parts[stage]]

	for _, part := range parts[1:] {
		number, err := strconv.ParseUint(cmp.Or(part, "0"), 10, 64)
		if err != nil {
			return nil
		}
		rank = append(rank, number)
	}
	return rank
}

// install makes this program the home's copy, unless that is as new. The caller has the turn.
func install(home personal.Home, version string) (isReplaced bool, err error) {
	program, err := os.Open(ownProgram)
	if err != nil {
		return false, err
	}
	defer program.Close()

	info, err := program.Stat()
	if err != nil {
		return false, err
	}

	own := build{Level: feature.Latest, Version: version, Modified: info.ModTime().UnixNano()}
	if installed, found := installedBuild(home); found && (!own.isNewerThan(installed) || isInstalled(home)) {
		return false, nil
	}

	if own.Checksum, err = checksumOf(ownProgram); err != nil {
		return false, err
	}
	if err := os.MkdirAll(filepath.Dir(home.Program()), 0o700); err != nil {
		return false, err
	}
	if err := atomicfile.Copy(home.Program(), program, 0o700); err != nil {
		return false, err
	}

	description, err := json.Marshal(own)
	if err != nil {
		return false, err
	}
	return true, atomicfile.Write(buildFile(home), description, 0o600)
}

func buildFile(home personal.Home) string { return home.Program() + ".json" }

func installedBuild(home personal.Home) (installed build, found bool) {
	if _, err := os.Stat(home.Program()); err != nil {
		return build{}, false
	}

	description, err := os.ReadFile(buildFile(home))
	if err != nil || json.Unmarshal(description, &installed) != nil {
		return build{}, false
	}
	return installed, true
}

// isInstalled reports whether this process runs the home's present copy.
func isInstalled(home personal.Home) bool {
	own, errOwn := os.Stat(ownProgram)
	installed, errInstalled := os.Stat(home.Program())
	return errOwn == nil && errInstalled == nil && os.SameFile(own, installed)
}

// awaitRetirement gives the agent of the former copy the time to notice the new one. A busy agent stays.
func awaitRetirement(ctx context.Context, home personal.Home) {
	if pid, isRunning, err := findAgent(home); err == nil && isRunning {
		awaitExit(ctx, home, pid, 3*idleCheck)
	}
}
