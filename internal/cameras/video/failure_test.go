package video

import (
	"io"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestFailureQuotesNoErrorThatCameraHasSurvived(t *testing.T) {
	const (
		frame   = "[warning] 3.000000\n"
		remark  = "[hevc @ 0x1] [error] Could not find ref with POC 36\n"
		network = "[rtsp @ 0x2] [error] CSeq 5 expected, 4 received\n"
		ended   = "the camera ended the stream"
	)
	for name, c := range map[string]struct{ before, after, want string }{
		"before the first frame": {remark, "", ended},
		"of the decoder":         {"", remark, ended},
		"long ago":               {"", network + strings.Repeat(frame, maxFlushed+1), ended},
		"a closed connection":    {"", "[error] pipe:0: Input/output error\n", ended},
		"before the last frames": {remark, network + frame, "CSeq 5 expected, 4 received"},
	} {
		p := &process{log: messages{isLive: true}}
		p.log.writeLocked([]byte(c.before + frame))
		p.log.worked(true)
		p.log.writeLocked([]byte(c.after))

		if got := failureOfFFmpeg(p, new(feed), io.EOF).Detail; got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// Servers such as mediamtx answer a wrong password by closing the connection.
func TestFailureOfRTMPWithoutReasonNamesPassword(t *testing.T) {
	t.Parallel()
	const handshake = 1536
	l := listen(t)
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			io.CopyN(io.Discard, conn, 1+handshake)
			conn.Write(append([]byte{3}, make([]byte, 2*handshake)...))
			io.CopyN(io.Discard, conn, handshake+1)
			conn.Close()
		}
	}()

	watch(t, "rtmp://"+l.Addr().String()+"/live/s3cret", "", Camera{}).fails(wire.CauseNoPictures, "the password")
}
