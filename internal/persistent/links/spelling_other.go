//go:build !linux

package links

import "os"

func comparesBytes(*os.File) bool { return false }
