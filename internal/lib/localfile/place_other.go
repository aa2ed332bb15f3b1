//go:build !linux

package localfile

import "os"

func (*Path) linkTarget(Source) (target, whyNot string) { return "", "" }

func nameOf(*os.File) string { return "" }

func clone(_, _ *os.File) bool { return false }

func hasRoom(*os.File, int64) bool { return true }
