package video

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/md5"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/textproto"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/icholy/digest"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func contents(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func jpeg77(t *testing.T) []byte {
	return contents(t, videotest.File(t, videotest.Spec{Frames: 1, First: 77, Name: "one.jpg", Args: []string{"-c:v", "mjpeg", "-pix_fmt", "yuvj420p"}}))
}

func serve(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

// repeat sends a part ten times a second.
func repeat(w http.ResponseWriter, r *http.Request, part string) {
	for tick := time.Tick(100 * time.Millisecond); r.Context().Err() == nil; <-tick {
		io.WriteString(w, part)
		w.(http.Flusher).Flush()
	}
}

func listen(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

// accept handles each connection until the test ends.
func accept(t *testing.T, l net.Listener, handle func(net.Conn)) string {
	var all sync.WaitGroup
	t.Cleanup(func() { l.Close(); all.Wait() })
	all.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			all.Go(func() { defer conn.Close(); handle(conn) })
		}
	})
	return l.Addr().String()
}

// behindTLS returns the URL of a server with a self-signed certificate before it, and that in PEM.
func behindTLS(t *testing.T, plain string) (secure, ca string) {
	u, _ := url.Parse(plain)
	issuer := httptest.NewTLSServer(nil)
	issuer.Close()
	front := accept(t, tls.NewListener(listen(t), &tls.Config{Certificates: issuer.TLS.Certificates}), func(client net.Conn) {
		if client.(*tls.Conn).Handshake() != nil {
			return
		}
		if server, err := net.Dial("tcp", u.Host); err == nil {
			go func() { io.Copy(server, client); server.Close() }()
			io.Copy(client, server)
		}
	})
	return u.Scheme + "s://" + front + u.Path, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw}))
}

// livePlayer returns an ffmpeg that plays ten minutes in real time, until the test ends.
func livePlayer(t *testing.T, clip string, output ...string) *exec.Cmd {
	return exec.CommandContext(t.Context(), "ffmpeg", append([]string{"-nostdin", "-v", "error", "-re", "-stream_loop", "300", "-i", clip, "-c", "copy", "-flush_packets", "1"}, output...)...)
}

func start(t *testing.T, cmd *exec.Cmd) {
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Wait() })
}

// rtmpServer serves one client.
func rtmpServer(t *testing.T, clip string) string {
	l := listen(t)
	address := "rtmp://" + l.Addr().String() + "/live/s3cret"
	l.Close()
	start(t, livePlayer(t, clip, "-f", "flv", "-listen", "1", address))
	return address
}

// segmentDir is a Recording.
type segmentDir string

func (d segmentDir) Dir() string          { return string(d) }
func (segmentDir) Clock(int64, time.Time) {}
func (segmentDir) End()                   {}

func recorded(t *testing.T, c Camera) (Camera, string) {
	dir := t.TempDir()
	c.Record = func() Recording { return segmentDir(dir) }
	return c, dir
}

// recordedFrames returns the frames that the first segment has so far.
func recordedFrames(t *testing.T, dir string) (all []Frame) {
	data, _ := os.ReadFile(filepath.Join(dir, "000000.ts"))
	d, err := DecodeStream(t.Context(), bytes.NewReader(data), "mpegts", Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	for f, err := d.Next(); err == nil; f, err = d.Next() {
		all = append(all, f)
	}
	return all
}

func TestCameraStreamsAreDecodedAndCopied(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	clip := videotest.File(t, videotest.Spec{})
	overHTTP := func(format string) func(*testing.T) string {
		return func(t *testing.T) string {
			return serve(t, func(w http.ResponseWriter, r *http.Request) {
				cmd := livePlayer(t, clip, "-f", format, "pipe:1")
				cmd.Stdout = flusher{w}
				cmd.Run()
			}) + "/live?password=s3cret"
		}
	}
	hls := func(kind string) func(*testing.T) string {
		return func(t *testing.T) string {
			dir := t.TempDir()
			start(t, livePlayer(t, clip, "-b:v", "100k", "-f", "hls", "-hls_time", "1", "-hls_segment_type", kind, "-master_pl_name", "all.m3u8", dir+"/one.m3u8"))
			return serve(t, http.FileServer(http.Dir(dir)).ServeHTTP) + "/all.m3u8"
		}
	}
	for name, server := range map[string]func(*testing.T) string{
		"FLV": overHTTP("flv"), "MPEG-TS": overHTTP("mpegts"), "HLS": hls("mpegts"), "HLS in MP4": hls("fmp4"),
		"RTMP": func(t *testing.T) string { return rtmpServer(t, clip) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, dir := recorded(t, Camera{})
			w := watch(t, server(t), "", c)
			f := w.await("")
			first := f
			for range 30 { // more than a segment of HLS
				before := w.number(f, 0)
				if f = w.await(""); w.number(f, 0) != (before+1)%50 {
					t.Fatalf("after picture %d comes %d", before, w.number(f, 0))
				}
			}
			for _, copied := range recordedFrames(t, dir) {
				if copied.Ticks == first.Ticks && w.number(copied, 0) == w.number(first, 0) {
					return
				}
			}
			t.Errorf("the recording lacks the picture at %v", first.PTS)
		})
	}
}

type flusher struct{ http.ResponseWriter }

func (f flusher) Write(p []byte) (int, error) {
	defer f.ResponseWriter.(http.Flusher).Flush()
	return f.ResponseWriter.Write(p)
}

func TestCameraThatIsOnlyRecordedDecodesNothing(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	c, dir := recorded(t, Camera{RecordOnly: true})
	w := watch(t, rtmpServer(t, videotest.File(t, videotest.Spec{})), "", c)
	if a, b := w.await(""), w.await(""); a.Pictures != nil || b.PTS-a.PTS != 40*time.Millisecond {
		t.Errorf("packets at %v and %v, with %d pictures", a.PTS, b.PTS, len(a.Pictures))
	}
	testkit.Until(t, "the recording", func() error {
		if n := len(recordedFrames(t, dir)); n < 5 {
			return fmt.Errorf("%d frames are recorded", n)
		}
		return nil
	})
}

func TestCameraIgnoresStrayTimestamp(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{Frames: 50}, "")
	c, dir := recorded(t, Camera{})
	w := watch(t, server.URL(), "", c)
	w.await("")
	server.Stray.Store(1)
	for w.await("").PTS < time.Hour {
	}
	for range 15 {
		w.await("")
	}
	if all := recordedFrames(t, dir); w.failure != nil || all[len(all)-1].PTS > time.Hour {
		t.Errorf("the recording ends at %v; %v", all[len(all)-1].PTS, w.failure)
	}
}

func TestCameraCertificateIsVerifiedUnlessInsecure(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	picture, clip := jpeg77(t), videotest.File(t, videotest.Spec{})
	rtsp := videotest.NewCamera(t, videotest.Spec{Frames: 25}, login)
	for name, server := range map[string]func(*testing.T) string{
		"https": func(t *testing.T) string {
			return serve(t, func(w http.ResponseWriter, _ *http.Request) { w.Write(picture) })
		},
		"rtsps": func(*testing.T) string { return rtsp.URL() },
		"rtmps": func(t *testing.T) string { return rtmpServer(t, clip) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			user := map[string]string{"rtsps": login}[name]
			address, ca := behindTLS(t, server(t))
			t.Run("another", func(t *testing.T) {
				watch(t, address, user, Camera{Trust: Trust{CA: "none"}}).fails(wire.CauseCertificate, "unknown authority")
			})
			t.Run("default", func(t *testing.T) { watch(t, address, user, Camera{}).fails(wire.CauseCertificate, "--ca-file") })
			t.Run("its own", func(t *testing.T) { watch(t, address, user, Camera{Trust: Trust{CA: ca}}).await("") })
			address, _ = behindTLS(t, server(t))
			watch(t, address, user, Camera{Trust: Trust{Insecure: true}}).await("")
		})
	}
}

func TestCameraReadsJPEGs(t *testing.T) {
	t.Parallel()
	picture := string(jpeg77(t))
	part := fmt.Sprintf("Content-Type: image/jpeg\r\nContent-Length: %d\r\n\r\n%s\r\n", len(picture), picture)
	var polls atomic.Int64
	plain := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user+":"+password != login {
			w.Header().Set("WWW-Authenticate", `Basic realm="camera"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		switch r.URL.Path {
		case "/multipart":
			w.Header().Set("Content-Type", "multipart/x-mixed-replace; boundary=frame")
			repeat(w, r, "--frame\r\n"+part)
		case "/no-first-boundary":
			repeat(w, r, part+"--frame\r\n")
		case "/no-boundary":
			repeat(w, r, picture)
		default:
			polls.Add(1)
			io.WriteString(w, picture)
		}
	})
	secure, ca := behindTLS(t, plain+"/multipart")
	redirect := serve(t, http.RedirectHandler(secure, http.StatusFound).ServeHTTP)
	for _, address := range []string{plain + "/multipart", plain + "/no-first-boundary", plain + "/no-boundary", plain + "/snapshot", redirect} {
		t.Run(filepath.Base(address), func(t *testing.T) {
			t.Parallel()
			began := time.Now()
			w := watch(t, address, login, Camera{Trust: Trust{CA: ca}, Options: Options{FPS: 4}})
			for range 4 {
				if n := w.number(w.await(""), 0); n != 77 || w.failure != nil {
					t.Fatalf("the picture shows %d; %v", n, w.failure)
				}
			}
			if took := time.Since(began); took < 750*time.Millisecond || strings.HasSuffix(address, "snapshot") && float64(polls.Load()) > 2+4*took.Seconds() {
				t.Errorf("4 frames and %d polls in %v exceed the rate", polls.Load(), took)
			}
		})
	}
	watch(t, plain, "admin:s3cret-wrong", Camera{}).await(wire.CauseLogin)
}

func TestCameraLogsInWithDigestOverHTTP(t *testing.T) {
	t.Parallel()
	picture := jpeg77(t)
	hash := func(parts ...string) string {
		return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(parts, ":"))))
	}
	address := serve(t, func(w http.ResponseWriter, r *http.Request) {
		c, err := digest.ParseCredentials(r.Header.Get("Authorization"))
		if err != nil || c.Response != hash(hash(strings.Replace(login, ":", ":camera:", 1)), "n", fmt.Sprintf("%08x", c.Nc), c.Cnonce, "auth", hash("GET", r.RequestURI)) {
			w.Header().Set("WWW-Authenticate", `Digest realm="camera", nonce="n", qop="auth", algorithm=SHA-256`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		w.Write(picture)
	})
	w := watch(t, address+"/now?channel=1", login, Camera{Options: Options{FPS: 10}})
	if w.await(""); w.number(w.await(""), 0) != 77 || w.failure != nil {
		t.Errorf("it has failed: %v", w.failure)
	}
}

func TestCameraSaysWhatItRefuses(t *testing.T) {
	t.Parallel()
	var visits atomic.Int64
	other := strings.Replace(serve(t, func(http.ResponseWriter, *http.Request) { visits.Add(1) }), "127.0.0.1", "localhost", 1) + "/s3cret"
	local := videotest.File(t, videotest.Spec{Name: "s3cret.ts", Frames: 1})
	picture := jpeg77(t)
	web := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch q := r.URL.Query(); r.URL.Path {
		case "/redirect":
			w.Header().Set("Location", cmp.Or(q.Get("to"), r.RequestURI))
			w.WriteHeader(http.StatusFound)
		case "/playlist":
			fmt.Fprintf(w, "#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXTINF:1,\n%s\n", q.Get("to"))
		case "/page":
			io.WriteString(w, "<html><body>Your password is s3cret</body></html>")
		case "/ntlm":
			w.Header().Set("WWW-Authenticate", "NTLM")
			w.WriteHeader(http.StatusUnauthorized)
		case "/endless":
			w.Write(picture[:len(picture)-2])
			for filler := bytes.Repeat([]byte{1}, 1<<20); r.Context().Err() == nil; {
				w.Write(filler)
			}
		case "/stalled":
			w.Write(picture[:100])
			repeat(w, r, "")
		case "/picture":
			w.Write(picture)
		default:
			http.NotFound(w, r)
		}
	})
	rtsp := func(response string) string {
		return "rtsp://" + accept(t, listen(t), func(conn net.Conn) {
			for lines := bufio.NewScanner(conn); lines.Scan() && lines.Text() != ""; {
			}
			io.WriteString(conn, response)
		}) + "/s3cret"
	}
	// It redirects to itself, and then to the other host once it has the login.
	afterLogin := func(challenge string, fits func(authorization string) bool) string {
		return "rtsp://" + accept(t, listen(t), func(conn net.Conn) {
			for requests := textproto.NewReader(bufio.NewReader(conn)); ; {
				line, _ := requests.ReadLine()
				header, err := requests.ReadMIMEHeader()
				response := "302 Moved\r\nLocation: rtsp" + other[4:]
				switch {
				case err != nil:
					return
				case strings.HasPrefix(line, "OPTIONS"):
					response = "200 OK"
				case strings.Contains(line, "/first"):
					response = "302 Moved\r\nLocation: rtsp://" + conn.LocalAddr().String() + "/second"
				case !fits(header.Get("Authorization")):
					response = "401 Unauthorized\r\nWWW-Authenticate: " + challenge
				}
				fmt.Fprintf(conn, "RTSP/1.0 %s\r\nCSeq: %s\r\nContent-Length: 2\r\n\r\nno", response, header.Get("CSeq"))
			}
		}) + "/first"
	}
	basic := afterLogin(`Basic realm="camera"`, func(got string) bool { return got == "Basic "+base64.StdEncoding.EncodeToString([]byte(login)) })
	digested := afterLogin(`Digest realm="camera", nonce="n"`, func(got string) bool {
		hash := func(text string) string { return fmt.Sprintf("%x", md5.Sum([]byte(text))) }
		c, err := digest.ParseCredentials(got)
		return err == nil && c.Response == hash(hash(strings.Replace(login, ":", ":camera:", 1))+":n:"+hash("DESCRIBE:"+c.URI))
	})
	for _, c := range []struct {
		url, cause, detail string
		camera             Camera
	}{
		{url: web + "/redirect?to=" + other, detail: "redirects to http://localhost:"},
		{url: web + "/redirect?to=file://" + local, detail: "redirects to file:"},
		{url: web + "/redirect?to=rtsp" + web[4:], detail: "redirects to rtsp:"},
		{url: web + "/redirect", detail: "more than 5 times"},
		{url: web + "/playlist?to=" + other, detail: "playlist names http://localhost:"},
		{url: web + "/playlist?to=file://" + local, detail: "playlist names file:"},
		{url: web + "/playlist?to=" + url.QueryEscape("/redirect?to="+other), detail: "redirects to http://localhost:"},
		{url: web + "/page", detail: "sends a web page: give the URL of JPEG, MJPEG, FLV"},
		{url: web + "/page", detail: "sends a web page: give the URL of FLV, MPEG-TS or HLS", camera: Camera{RecordOnly: true}},
		{url: web + "/endless", detail: "without the end of a JPEG"},
		{url: web + "/stalled", cause: wire.CauseNoPictures, detail: "no whole picture", camera: Camera{pictureTimeout: 200 * time.Millisecond}},
		{url: web + "/picture", detail: "leave out --record-only", camera: Camera{RecordOnly: true}},
		{url: web + "/ntlm", cause: wire.CauseLogin, detail: "NTLM"},
		{url: web + "/s3cret", cause: wire.CauseNoPictures, detail: "404 Not Found"},
		{url: rtsp("RTSP/1.0 302 Moved\r\nCSeq: 1\r\nLocation: rtsp" + other[4:] + "\r\n\r\n"), detail: "redirects to rtsp://localhost:"},
		{url: basic, detail: "redirects to rtsp://localhost:"},
		{url: digested, detail: "redirects to rtsp://localhost:"},
		{url: rtsp("RTSP/1.0 302 Moved\r\nCSeq: 1\r\nLocation: /again\r\n\r\n"), detail: "more than 5 times"},
		{url: rtsp("HTTP/1.1 400 Bad Request\r\n\r\n"), detail: "does not speak RTSP"},
		{url: rtsp("RTSP/1.0 404 Not Found\r\nCSeq: 1\r\n\r\n"), cause: wire.CauseNoPictures, detail: "OPTIONS failed: 404"},
	} {
		c.camera.checked = true
		t.Run(c.detail, func(t *testing.T) {
			watch(t, c.url, login, c.camera).fails(cmp.Or(c.cause, wire.CauseUnsupported), c.detail)
		})
	}
	if visits.Load() > 0 {
		t.Error("the other host was asked")
	}
}

func TestRedirectNeverLeavesTLS(t *testing.T) {
	for _, scheme := range []string{"http", "rtsp"} {
		plain, secure := &url.URL{Scheme: scheme, Host: "camera"}, &url.URL{Scheme: scheme + "s", Host: "camera"}
		if err := checkRedirect(plain, secure); err != nil {
			t.Errorf("from %s to %s: %v", plain, secure, err)
		}
		if checkRedirect(secure, plain) == nil {
			t.Errorf("%s may redirect to %s, which would send the login in plain text", secure, plain)
		}
	}
}

func FuzzPlaylistNamesOnlyItsHost(f *testing.F) {
	for _, seed := range []string{"a.ts", "//b/a.ts", "http://a:81/", "http://a@b/", "file:/a", "concat:a|b", "%", `#EXT-X-MAP:URI="//b/"`, `#EXT-X-KEY:METHOD=AES-128,URI="k"`,
		"#EXT-X-STREAM-INF:BANDWIDTH=5\nv.m3u8", "#EXT-X-MEDIA-SEQUENCE:99999999999999999999\n#EXTINF:-1e9,\na.ts"} {
		f.Add("#EXTM3U\n" + seed + "\n")
	}
	at, _ := url.Parse("http://a/live/index.m3u8")
	f.Fuzz(func(t *testing.T, text string) {
		contentOf([]byte(text), true)
		p, err := parsePlaylist(text, at)
		if err != nil {
			return
		}
		for _, u := range append(p.segments, p.header, p.variant) {
			if u != nil && (u.Scheme != "http" || !strings.EqualFold(u.Hostname(), "a") || cmp.Or(u.Port(), "80") != "80") {
				t.Errorf("it names %s", u)
			}
		}
		if p.first < 0 || p.length < 0 || p.length > time.Minute {
			t.Errorf("segment %d lasts %v", p.first, p.length)
		}
	})
}

func TestHTTPCameraIsAdmittedOnceItAnswers(t *testing.T) {
	t.Parallel()
	path := videotest.File(t, videotest.Spec{Name: "camera.ts", Frames: 25})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, path) }))
	t.Cleanup(server.Close)

	var isAdmitted atomic.Bool
	watch(t, server.URL, "", Camera{RecordOnly: true, Admitted: func() { isAdmitted.Store(true) }}).await(wire.CauseNoPictures)
	if !isAdmitted.Load() {
		t.Error("got no call of Admitted, want one")
	}
}
