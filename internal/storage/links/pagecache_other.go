//go:build !linux

package links

import "os"

// dropCached does nothing, so a read may come from the page cache.
func dropCached(*os.File) {}
