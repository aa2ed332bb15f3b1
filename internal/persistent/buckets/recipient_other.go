//go:build !linux

package buckets

import "os"

func (r *Recipient) mayHave(*os.File) bool { return r == nil }
