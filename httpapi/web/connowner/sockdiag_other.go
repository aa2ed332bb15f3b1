//go:build !linux

package connowner

import "errors"

func (ends) askSockDiag() (uint32, error) { return 0, errors.ErrUnsupported }
