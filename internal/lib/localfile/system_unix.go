//go:build unix

package localfile

import (
	"io/fs"
	"net"
	"os"

	"golang.org/x/sys/unix"
)

// WriteWithFile writes p, whose first byte carries the descriptor of file.
func WriteWithFile(conn *net.UnixConn, p []byte, file *os.File) error {
	n, _, err := conn.WriteMsgUnix(p, unix.UnixRights(int(file.Fd())), nil)
	if err == nil && n < len(p) {
		_, err = conn.Write(p[n:])
	}
	return err
}

// ReadWithFile reads into p, and returns the file that those bytes carry, if any.
func ReadWithFile(conn *net.UnixConn, p []byte) (int, *os.File, error) {
	control := make([]byte, unix.CmsgSpace(4))
	n, controlLength, _, _, err := conn.ReadMsgUnix(p, control)
	if err != nil {
		return 0, nil, err
	}

	messages, _ := unix.ParseSocketControlMessage(control[:controlLength])
	if len(messages) == 0 {
		return n, nil, nil
	}

	descriptors, _ := unix.ParseUnixRights(&messages[0])
	if len(descriptors) == 0 {
		return n, nil, nil
	}
	for _, extra := range descriptors[1:] {
		unix.Close(extra)
	}
	return n, os.NewFile(uintptr(descriptors[0]), "object"), nil
}

// lock locks a folder of this user until the result is closed.
//
// Errors: errInUse, and any other if the folder cannot be locked.
func lock(path string) (*os.File, error) {
	folder, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}

	var info unix.Stat_t
	err = unix.Fstat(int(folder.Fd()), &info)
	if err == nil && int(info.Uid) != os.Geteuid() {
		err = fs.ErrPermission
	}
	if err == nil {
		err = unix.Flock(int(folder.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	}
	if err == nil {
		return folder, nil
	}

	folder.Close()
	if err == unix.EWOULDBLOCK {
		return nil, errInUse
	}
	return nil, err
}
