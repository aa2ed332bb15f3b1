package video

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

const changingNoise = "noise=alls=30:allf=t"

// ffmpegIsTooNew reports whether the installed ffmpeg is beyond newestDirect, and must take the socket.
var ffmpegIsTooNew = sync.OnceValue(func() bool {
	out, _ := exec.Command("ffmpeg", "-version").Output()
	_, version, _ := strings.Cut(string(out), "\nlibavformat")

	var major int
	_, _ = fmt.Sscanf(version, "%d", &major) // without a version, the tests expect direct reads
	return major > newestDirect
})

// rawPictures returns all pictures of a file, and whether the last was read directly.
func rawPictures(t *testing.T, f File, opts Options) (all [][]byte, direct bool) {
	t.Helper()
	opts.Pixels = wire.PixelsBGR24
	d, err := f.Decode(t.Context(), opts)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()

	for {
		frame, err := d.Next()
		if err == io.EOF {
			return all, d.from.(*fileReader).plan.DirectRead
		} else if err != nil {
			t.Fatal(err)
		}

		for _, p := range frame.Pictures {
			all = append(all, p.Data)
		}
	}
}

// compareWays decodes a file through the socket and with DirectRead. The latter uses alloc, which may be nil.
func compareWays(t *testing.T, path string, opts Options, wantDirect bool, alloc allocator) {
	t.Helper()
	f, err := Probe(t.Context(), "", path)
	if err != nil {
		t.Fatal(err)
	}

	want, _ := rawPictures(t, f, opts)
	opts.DirectRead, opts.Alloc = true, alloc
	got, direct := rawPictures(t, f, opts)

	wantDirect = wantDirect && !ffmpegIsTooNew()
	if direct != wantDirect || len(got) != len(want) || len(got) == 0 {
		t.Fatalf("got %d pictures and direct=%v, want %d and %v", len(got), direct, len(want), wantDirect)
	}
	for i := range want {
		if !bytes.Equal(got[i], want[i]) {
			t.Fatalf("picture %d differs", i)
		}
	}
}

func TestDirectReadEqualsTheSocket(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	noisy := videotest.File(t, videotest.Spec{Frames: 20, Filter: changingNoise})
	uncompressed := videotest.File(t, videotest.Spec{Frames: 5, Filter: changingNoise, Name: "v.nut", Args: []string{"-c:v", "rawvideo", "-pix_fmt", "bgr24"}})

	var joined []byte
	for i, width := range []int{128, 208} {
		part, err := os.ReadFile(videotest.File(t, videotest.Spec{Frames: 5, Width: width, Name: "v.ts", Args: []string{"-output_ts_offset", fmt.Sprint(0.2 * float64(i))}}))
		if err != nil {
			t.Fatal(err)
		}
		joined = append(joined, part...)
	}
	growing := filepath.Join(t.TempDir(), "v.ts")
	if err := os.WriteFile(growing, joined, 0o600); err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct {
		path string
		opts Options
	}{
		"plain, padded and many rows": {noisy, Options{Sizes: []string{"128x72", "426x240", "1x1", "33x2100"}}},
		"1080p":                       {noisy, Options{Sizes: []string{"1920x1080"}, FPS: 2}},
		"black borders":               {noisy, Options{Sizes: []string{"65x64"}, Fit: wire.FitPad, Rotate: 90}},
		"turned and not converted":    {uncompressed, Options{Rotate: 180}},
		"a change of resolution":      {growing, Options{}},
	} {
		t.Run(name, func(t *testing.T) { compareWays(t, c.path, c.opts, true, nil) })
	}
}

// isAsleep reports whether all threads of a process wait, or it has ended.
func isAsleep(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	for _, path := range threads {
		if stat, _ := os.ReadFile(path); bytes.Contains(stat, []byte(") R ")) {
			return false
		}
	}
	return true
}

// heldPipeline decodes 30 numbered pictures. Before each copy, it calls hold with ffmpeg's ID.
func heldPipeline(t *testing.T, hold func(pid int)) *pipeline {
	t.Helper()
	if ffmpegIsTooNew() {
		t.Skip("this ffmpeg takes the socket: raise newestDirect to test its direct reads")
	}

	p := &process{args: []string{"-i", videotest.File(t, videotest.Spec{Frames: 30})}}
	alloc := func(_ string, n int) Buffer {
		hold(p.pid)
		return make(heapBuffer, n)
	}

	d, err := decode(t.Context(), p, plan{Options: Options{Pixels: wire.PixelsBGR24, DirectRead: true, Alloc: alloc}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.close)
	return d
}

func TestDirectReadMakesFFmpegWaitForASlowReader(t *testing.T) {
	t.Parallel()
	d := heldPipeline(t, func(pid int) {
		testkit.Until(t, "ffmpeg has got as far as it can", testkit.Holds(func() bool { return isAsleep(pid) }))
	})

	for want := range 30 {
		f, err := d.next()
		if err != nil {
			t.Fatal(err)
		}
		if got := videotest.Number(t, f.Pictures[0].Size, f.Pictures[0].Data); got != want {
			t.Fatalf("got picture %d, want %d", got, want)
		}
	}
}

func TestDirectReadRefusesAPictureThatFFmpegHasLetGo(t *testing.T) {
	t.Parallel()
	d := heldPipeline(t, func(pid int) {
		heads, err := os.OpenFile(fmt.Sprintf("/proc/%d/fd/%d", pid, firstPipe+1), os.O_WRONLY, 0)
		if err != nil {
			t.Error(err)
			return
		}
		defer heads.Close()

		if _, err := unix.FcntlInt(heads.Fd(), unix.F_SETPIPE_SZ, 8*os.Getpagesize()); err != nil {
			t.Error(err)
		}
		testkit.Until(t, "ffmpeg has written further heads", testkit.Holds(func() bool {
			n, _ := unreadBytes(heads)
			return n > 4*pieceSize
		}))
	})

	if _, err := d.next(); !errors.Is(err, errNoDirectRead) {
		t.Errorf("got %v, want %v", err, errNoDirectRead)
	}
}

func TestDirectReadReportsTheDeathOfFFmpeg(t *testing.T) {
	t.Parallel()
	d := heldPipeline(t, func(pid int) {
		_ = syscall.Kill(pid, syscall.SIGKILL)
		testkit.Until(t, "ffmpeg is gone", testkit.Holds(func() bool { return syscall.Kill(pid, 0) != nil }))
	})

	if _, err := d.next(); err == nil || !strings.Contains(err.Error(), "killed") {
		t.Errorf("got %v, want the signal", err)
	}
}

// wantCameraWay checks that a camera gives pictures, and why they take the socket, if they do.
func wantCameraWay(t *testing.T, program, reason string) {
	t.Helper()
	if ffmpegIsTooNew() {
		reason = "the self-test failed"
	}

	server := videotest.NewCamera(t, videotest.Spec{}, "")
	w := watch(t, server.URL(), "", Camera{Options: Options{FFmpeg: program, Pixels: wire.PixelsBGR24, DirectRead: true}})

	f := w.await("")
	for f.Damaged || f.Late {
		f = w.await("")
	}
	w.number(f, 0)
	if (f.Fallback == nil) != (reason == "") || !strings.Contains(fmt.Sprint(f.Fallback), reason) {
		t.Errorf("got the fallback %v, want %q", f.Fallback, reason)
	}
}

func TestDirectReadWorksBehindExec(t *testing.T) {
	t.Parallel()
	wantCameraWay(t, wrapperScript(t, `exec ffmpeg "$@"`), "")
}

func TestDirectReadFallsBackBehindAWrapperScript(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	script := wrapperScript(t, `ffmpeg "$@"; exit $?`)
	wantCameraWay(t, script, "the self-test failed")
	compareWays(t, videotest.File(t, videotest.Spec{Frames: 5}), Options{FFmpeg: script}, false, nil)
}

func TestDirectReadFallsBackAfterAPassedSelfTest(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	wantCameraWay(t, wrapperScript(t, `case "$*" in *rgb24*) exec ffmpeg "$@";; esac; ffmpeg "$@"; exit $?`), "another process")
}

// forbidReadingMemory makes process_vm_readv fail in all threads of this process, for good.
func forbidReadingMemory(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the call's number
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_PROCESS_VM_READV, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}

	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		t.Error(err)
	}
	if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC, uintptr(unsafe.Pointer(&program))); errno != 0 {
		t.Error(errno)
	}
}

func TestDirectReadFallsBackUnderSeccomp(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	const inChild = "FRAMEDB_TEST_SECCOMP"
	if os.Getenv(inChild) == "" {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), inChild+"=1")
		if out, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return
	}

	// The file changes its way in the middle. Copies are counted, because they can be far ahead of the frames.
	var copies atomic.Int64
	compareWays(t, videotest.File(t, videotest.Spec{Filter: changingNoise}), Options{Sizes: []string{"128x72", "50x30"}}, false, func(_ string, n int) Buffer {
		if copies.Add(1) == 20 {
			forbidReadingMemory(t)
		}
		return make(heapBuffer, n)
	})
	wantCameraWay(t, "", "process_vm_readv: operation not permitted")
}

func TestDirectReadNeedsATestedVersion(t *testing.T) {
	for line, want := range map[string]error{
		"#software: Lavf59.27.100": nil,
		"#software: Lavf58.76.100": errNoDirectRead,
		"#software: Lavf64.0.100":  errNoDirectRead,
		"#tb 0: 1/90000":           errNoDirectRead,
	} {
		if got := checkDirectVersion(bufio.NewReader(strings.NewReader(line + "\n"))); !errors.Is(got, want) {
			t.Errorf("%s: got %v, want %v", line, got, want)
		}
	}
}

func TestSelfTestRefusesOtherPixelsAndVersions(t *testing.T) {
	t.Parallel()
	for reason, script := range map[string]string{
		"the pixels differ": `exec ffmpeg "$@" </dev/zero`,
		"are tested":        `echo '#software: Lavf999.0.100' >&3; exec ffmpeg "$@"`,
	} {
		if ffmpegIsTooNew() {
			reason = "the self-test failed"
		}
		if err := CheckDirectRead(t.Context(), wrapperScript(t, script)); !strings.Contains(fmt.Sprint(err), reason) {
			t.Errorf("%s: got %v, want %q", script, err, reason)
		}
	}
}

// ownPicture returns a reader of this process, and the head of one pixel that it accepts.
func ownPicture(t *testing.T) (*directReader, *frameHead) {
	t.Helper()
	zeros, err := unix.Mmap(-1, 0, pieceSize, unix.PROT_READ, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Munmap(zeros) })

	address := uint64(uintptr(unsafe.Pointer(&zeros[0])))
	return &directReader{pid: os.Getpid()}, &frameHead{Planes: [8]uint64{address}, Strides: [8]int32{3}, Self: address, Width: 1, Height: 1}
}

func TestDirectReaderRefusesAProcessWithAnotherHead(t *testing.T) {
	r, head := ownPicture(t)
	r.first[0] = 1

	if r.copyPixels(make([]byte, 3), head) == nil {
		t.Error("got a copy, want an error for another head")
	}
}

func TestDirectReaderRefusesACopyAfterTheLastPiece(t *testing.T) {
	heads, w, err := newHeadPipe()
	if err != nil {
		t.Fatal(err)
	}
	defer closeAll([]*os.File{heads, w})

	if _, err := w.WriteString("the last piece"); err != nil {
		t.Fatal(err)
	}

	r, head := ownPicture(t)
	r.heads = heads
	if err := r.copyHeld(make([]byte, 3), head); !strings.Contains(fmt.Sprint(err), "does not wait") {
		t.Errorf("got %v, want an error for a writer that does not wait", err)
	}
}

func TestFrameHeadMustDescribeThePicture(t *testing.T) {
	for name, change := range map[string]func(*frameHead){
		"nothing": func(*frameHead) {},
		"width":   func(h *frameHead) { h.Width-- },
		"format":  func(h *frameHead) { h.Format-- },
		"stride":  func(h *frameHead) { h.Strides[0]-- },
	} {
		h := frameHead{Strides: [8]int32{150}, Width: 50, Height: 8, Format: formatBGR24}
		change(&h)
		piece := make([]byte, pieceSize)
		_, _ = binary.Encode(piece, binary.NativeEndian, h)

		if _, err := parseHead(piece, 50, 8); (err == nil) != (name == "nothing") {
			t.Errorf("%s changed: got %v, want an error for each change", name, err)
		}
	}
}

func TestFrameHeadFollowsANegativeStride(t *testing.T) {
	h := frameHead{Planes: [8]uint64{1000}, Strides: [8]int32{-64}, Width: 10, Height: 2}
	if got, want := h.rows(), []span{{1000, 30}, {936, 30}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// The rows of an accepted head fill the picture exactly.
func FuzzFrameHead(f *testing.F) {
	for _, h := range []frameHead{{Height: 8, Strides: [8]int32{150}}, {Height: 8, Strides: [8]int32{-192}}, {Height: 9, Strides: [8]int32{192}}} {
		h.Width, h.Format = 50, formatBGR24
		piece := make([]byte, pieceSize)
		_, _ = binary.Encode(piece, binary.NativeEndian, h)
		f.Add(piece)
	}

	f.Fuzz(func(t *testing.T, piece []byte) {
		h, err := parseHead(piece, 50, 8)
		if err != nil {
			return
		}

		length := 0
		for _, row := range h.rows() {
			length += row.length
		}
		if length != 3*50*8 {
			t.Errorf("got %d bytes, want %d", length, 3*50*8)
		}
	})
}
