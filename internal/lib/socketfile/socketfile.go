// Package socketfile listens on unix sockets whose directory other users may write to.
//
// In a sticky directory, those users cannot remove our files, but they can take any name that is free. Whoever
// listens under a stopped agent's name would get the tokens of its clients. So there a socket's file stays when
// its listener closes, and the next listener replaces the file in one step.
package socketfile

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"
)

// Listener is a listener whose file outlives it in a shared directory.
type Listener struct {
	*net.UnixListener
	addr *net.UnixAddr
}

// Listen listens at path with the mode 0666, so the directory's permissions control access. It replaces a socket
// at path, even a live one. network is "unix" or "unixpacket".
func Listen(network, path string) (*Listener, error) {
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() == fs.ModeSocket {
		if isShared(filepath.Dir(path)) {
			return replace(network, path)
		}
		os.Remove(path) // if this fails, so does bind
	}
	return bind(network, path)
}

// Reserve puts a socket without a listener at path, unless this user has a file there. It takes the name back from
// another user, which only the directory's owner can do.
func Reserve(path string) error {
	if info, err := os.Lstat(path); err == nil && isOurs(info) {
		return nil
	}

	l, err := replace("unix", path)
	if err != nil {
		return err
	}
	return l.UnixListener.Close()
}

// Addr returns the socket's path.
func (l *Listener) Addr() net.Addr { return l.addr }

// Close stops listening. It looks at the directory only now, because that may have become shared after Listen.
func (l *Listener) Close() error {
	if isShared(filepath.Dir(l.addr.Name)) {
		l.SetUnlinkOnClose(false)
	}
	return l.UnixListener.Close()
}

func bind(network, path string) (*Listener, error) {
	addr := &net.UnixAddr{Name: path, Net: network}
	l, err := net.ListenUnix(network, addr)
	if err != nil {
		return nil, err
	}

	if err := os.Chmod(path, 0o666); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return &Listener{l, addr}, nil
}

// replace listens under a random name, and renames that to path. The name is short, because a socket's path is limited.
func replace(network, path string) (*Listener, error) {
	fresh := filepath.Join(filepath.Dir(path), "."+rand.Text()[:8])
	l, err := bind(network, fresh)
	if err != nil {
		return nil, err
	}

	if err := os.Rename(fresh, path); err != nil {
		return nil, errors.Join(err, l.UnixListener.Close())
	}
	l.SetUnlinkOnClose(false)
	return &Listener{l.UnixListener, &net.UnixAddr{Name: path, Net: network}}, nil
}

// isShared reports whether dir is this user's, sticky, and open to all.
func isShared(dir string) bool {
	const shared = fs.ModeSticky | 0o002
	info, err := os.Stat(dir)
	return err == nil && info.Mode()&shared == shared && isOurs(info)
}

func isOurs(info fs.FileInfo) bool { return int(info.Sys().(*syscall.Stat_t).Uid) == os.Geteuid() }
