package links_test

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/localfile"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// The user who asks for descriptors, a further group of that user, and someone else.
const reader, team, stranger = 4001, 4100, 4002

func TestDescriptors(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("asking as another user needs root")
	}
	runCases(t, map[string]func(*fixture){
		"of linked files give no right to write": originalsGiveNoRightToWrite,
		"of stored files give no right to write": bodiesGiveNoRightToWrite,
	})
}

// asReader calls f on a thread of the user reader.
func asReader(t *testing.T, f func() error) (err error) {
	var done sync.WaitGroup
	done.Go(func() {
		runtime.LockOSThread() // it ends with the goroutine
		groups := []uint32{team}
		_, _, groupsErr := unix.RawSyscall(unix.SYS_SETGROUPS, 1, uintptr(unsafe.Pointer(&groups[0])), 0)
		_, _, groupErr := unix.RawSyscall(unix.SYS_SETRESGID, reader, reader, reader)
		_, _, userErr := unix.RawSyscall(unix.SYS_SETRESUID, reader, reader, reader)

		if groupsErr != 0 || groupErr != 0 || userErr != 0 {
			t.Errorf("cannot change the user: %v, %v, %v", groupsErr, groupErr, userErr)
			return
		}
		err = f()
	})
	done.Wait()
	return err
}

// descriptor asks for an object as the user reader. It returns nil if the agent passes no file.
func (fx *fixture) descriptor(key string) *os.File {
	fx.t.Helper()
	must(fx.t, os.Chmod(filepath.Dir(fx.Socket), 0o755))

	var conn *net.UnixConn
	must(fx.t, asReader(fx.t, func() (err error) {
		conn, err = net.DialUnix("unix", nil, &net.UnixAddr{Name: fx.Socket})
		return err
	}))
	defer conn.Close()

	_, err := fmt.Fprintf(conn, "HEAD /v1/framedbs/corpus/objects/%s HTTP/1.1\r\nHost: agent\r\n%s: %s\r\n\r\n", key, localfile.Header, localfile.Fetch)
	must(fx.t, err)
	head, control := make([]byte, 4096), make([]byte, unix.CmsgSpace(4))
	n, controlBytes, _, _, err := conn.ReadMsgUnix(head, control)
	must(fx.t, err)

	if strings.Contains(string(head[:n]), localfile.Header+": "+localfile.Pending) {
		return fx.descriptor(key)
	}
	if !strings.HasPrefix(string(head), "HTTP/1.1 200") {
		fx.t.Fatalf("got %q, want the status 200", head[:n])
	}
	if controlBytes == 0 {
		return nil
	}

	messages, err := unix.ParseSocketControlMessage(control[:controlBytes])
	must(fx.t, err)
	descriptors, err := unix.ParseUnixRights(&messages[0])
	must(fx.t, err)

	file := os.NewFile(uintptr(descriptors[0]), fmt.Sprintf("/proc/self/fd/%d", descriptors[0]))
	fx.t.Cleanup(func() { file.Close() })
	return file
}

// allowReader gives a file an access control list that lets the user reader write.
func allowReader(path string) error {
	const version, owner, user, group, mask, other = 2, 0x01, 0x02, 0x04, 0x10, 0x20

	list := binary.LittleEndian.AppendUint32(nil, version)
	for _, entry := range [][2]uint16{{owner, 6}, {user, 6}, {group, 4}, {mask, 6}, {other, 4}} {
		list = binary.LittleEndian.AppendUint16(list, entry[0])
		list = binary.LittleEndian.AppendUint16(list, entry[1])
		list = binary.LittleEndian.AppendUint32(list, reader)
	}
	return unix.Setxattr(path, "system.posix_acl_access", list, 0)
}

func originalsGiveNoRightToWrite(fx *fixture) {
	files := map[string]struct {
		mode         os.FileMode
		owner, group int
		isOriginal   bool
	}{
		"closed/ordinary":      {0o644, stranger, stranger, true},
		"closed/of-other-team": {0o664, stranger, stranger, true},
		"closed/team-reads":    {0o644, stranger, team, true},
		"closed/for-all":       {0o666, stranger, stranger, false},
		"closed/for-all-small": {0o666, stranger, stranger, false},
		"closed/team-writes":   {0o664, stranger, team, false},
		"closed/group-writes":  {0o664, stranger, reader, false},
		"closed/own":           {0o444, reader, stranger, false}, // the owner can change the mode
		"closed/open/own":      {0o644, reader, stranger, false},
		"closed/listed":        {0o644, stranger, stranger, false},
		"open/own":             {0o644, reader, reader, true},
		"open/team-writes":     {0o664, stranger, team, true},
		"open/for-all":         {0o666, stranger, stranger, false}, // the reader may be in a container without it
		"home/own":             {0o600, reader, reader, true},
		"read-only/for-all":    {0o666, stranger, stranger, true},
	}
	texts := map[string]string{}
	for name := range files {
		texts[name] = strings.Repeat("x", bodies.MaxInline) + name
	}
	texts["closed/for-all-small"] = "small"
	fx.origin.WriteAll(texts)

	fx.origin.Change(func() error {
		for name, f := range files {
			must(fx.t, os.Chown(fx.origin.Join(name), f.owner, f.group))
			must(fx.t, os.Chmod(fx.origin.Join(name), f.mode))
		}
		must(fx.t, os.Chown(fx.origin.Join("home"), reader, reader))
		must(fx.t, os.Chmod(fx.origin.Join("home"), 0o700))
		must(fx.t, os.Chmod(fx.origin.Join("closed"), 0o700))
		return allowReader(fx.origin.Join("closed/listed"))
	})

	readOnly := fx.origin.Join("read-only")
	must(fx.t, unix.Mount(readOnly, readOnly, "", unix.MS_BIND, ""))
	defer unix.Unmount(readOnly, unix.MNT_DETACH)
	must(fx.t, unix.Mount("", readOnly, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, ""))
	fx.link()

	for name, f := range files {
		file := fx.descriptor("photos/" + name)
		if text, err := io.ReadAll(file); err != nil || string(text) != texts[name] {
			fx.t.Fatalf("%s: got %d bytes and %v, want its text", name, len(text), err)
		}
		if path, _ := os.Readlink(file.Name()); (path == fx.origin.Join(name)) != f.isOriginal {
			fx.t.Errorf("%s: got the file %s, want the original: %v", name, path, f.isOriginal)
		}

		if strings.HasPrefix(name, "closed/") || strings.HasPrefix(name, "read-only/") {
			err := asReader(fx.t, func() error {
				file.Chmod(0o666)
				return os.WriteFile(file.Name(), []byte("changed"), 0)
			})
			if err == nil {
				fx.t.Errorf("%s: the reader has written through its descriptor", name)
			}
		}
	}
}

// A bucket's folder loses its modes on a disk that has none, or in a careless copy.
func bodiesGiveNoRightToWrite(fx *fixture) {
	_, err := fx.store.Put(fx.t.Context(), "a", strings.NewReader(strings.Repeat("x", bodies.MaxInline+1)), objects.PutOptions{})
	must(fx.t, err)

	must(fx.t, fx.descriptor("a").Chmod(0o666))
	if fx.descriptor("a") != nil {
		fx.t.Error("got the descriptor of a file that everyone may write, want none")
	}
}
