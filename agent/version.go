package agent

import (
	"cmp"
	"runtime/debug"
	"strings"
)

// version is set by the linker. Otherwise it is the module version from go install.
var version string

func init() {
	if info, ok := debug.ReadBuildInfo(); ok && strings.HasPrefix(info.Main.Version, "v") {
		version = cmp.Or(version, info.Main.Version)
	}
	version = cmp.Or(version, "dev")
}

// Version returns the version of this build.
func Version() string { return version }
