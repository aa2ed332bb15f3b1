//go:build !linux

package cache

import "os"

func (r *Recipient) mayHave(*os.File) bool { return r == nil }
