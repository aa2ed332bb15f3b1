package video

import (
	"os"
	"slices"
	"strings"
)

// hugePages makes glibc ask for huge pages. The kernel then pins a picture for a direct read in a few
// steps, instead of one for each 4 KiB. Other C libraries ignore it.
const hugePages = "GLIBC_TUNABLES=glibc.malloc.hugetlb=1"

// environment returns the variables by which ffmpeg finds its libraries and devices. Others could
// give it a proxy, a report file or our secrets.
func environment() []string {
	prefixes := []string{"PATH=", "LD_LIBRARY_PATH=", "CUDA_", "NVIDIA_", "LIBVA_"}

	passed := []string{} // nil would pass all
	for _, variable := range os.Environ() {
		if slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(variable, prefix) }) {
			passed = append(passed, variable)
		}
	}
	return passed
}
