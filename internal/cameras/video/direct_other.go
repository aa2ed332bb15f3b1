//go:build !linux

package video

import (
	"errors"
	"fmt"
	"os"
)

func newHeadPipe() (r, w *os.File, err error) {
	return nil, nil, fmt.Errorf("%w: that needs Linux", errNoDirectRead)
}

func unreadBytes(*os.File) (int, error) { return 0, errors.ErrUnsupported }

func readMemory(int, []byte, []span) error { return errors.ErrUnsupported }

func resizeHeadPipe(*os.File, bool) bool { return false }
