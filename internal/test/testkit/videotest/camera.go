package videotest

import (
	"bytes"
	"cmp"
	"image"
	"image/jpeg"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/bluenviron/gortsplib/v5"
	"github.com/bluenviron/gortsplib/v5/pkg/auth"
	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/bluenviron/gortsplib/v5/pkg/description"
	"github.com/bluenviron/gortsplib/v5/pkg/format"
	"github.com/bluenviron/gortsplib/v5/pkg/liberrors"
	"github.com/pion/rtp"
)

// Camera is an RTSP server on loopback that plays a video in real time, again and again.
type Camera struct {
	// Frozen stops the pictures, but not the RTCP reports.
	Frozen atomic.Bool
	// Stalled holds pictures back and sends them later, as a network does.
	Stalled atomic.Bool
	// Ahead is added to the camera's clock, in seconds.
	Ahead atomic.Int64
	// Plays counts the clients that have started playing.
	Plays atomic.Int64
	// Teardowns counts the sessions that clients have ended in order.
	Teardowns atomic.Int64
	// Overflows counts the packets that slow clients have lost.
	Overflows atomic.Int64
	// With Quirks.SmallBuffer, Sent counts the bytes that have left, and Timeouts the clients that
	// were dropped because they took none for 10 s.
	Sent, Timeouts atomic.Int64

	// Lose is the number of keyframes whose third successor will lack its last packet.
	Lose atomic.Int64
	// LoseInKeyframe is the number of keyframes that will lack their own last packet.
	LoseInKeyframe atomic.Int64
	// Stray is the number of pictures that will be stamped an hour late.
	Stray atomic.Int64
	// Unstamped is the number of keyframes whose fifth successor will have no timestamp, because it
	// shares a packet with the fourth.
	Unstamped atomic.Int64

	t        T
	quirks   Quirks
	login    string
	address  string
	rate     int
	pictures []picture                 // in the order in which they are sent
	switched atomic.Pointer[[]picture] // the next value of pictures
	stop     func()

	mu       sync.Mutex
	stream   *gortsplib.ServerStream  // guarded by mu
	player   *gortsplib.ServerSession // guarded by mu: the latest, while it lasts
	captured map[int]time.Time        // guarded by mu
}

// picture is one of a Camera's video.
type picture struct {
	units      [][]byte // its NAL units
	isKeyframe bool
	lead       int // by how many places it is sent before it is shown; negative for most B-frames
}

// Quirks are the ways in which a Camera differs from the usual one.
type Quirks struct {
	H265    bool
	MJPEG   bool // of one black picture
	BFrames BFrames
	// JoinsAt, if it is not nil, makes each session begin that many pictures after a keyframe. It may be negative.
	JoinsAt *int
	// Strays are the pictures that are stamped an hour late, counted from the start of the first session. It needs JoinsAt.
	Strays []int
	// RefuseTCP is the status with which it refuses TCP. It then offers UDP.
	RefuseTCP  int
	SHA256     bool // the only digest that it accepts
	StampedFPS int  // the rate of its timestamps
	Sessions   SessionLimit
	// SmallBuffer limits the send buffer of each connection, as a camera with little memory does.
	SmallBuffer bool
}

// NewCamera starts a camera that lasts until the test ends. The default is a video of a minute.
// login is "user:password", or empty.
func NewCamera(t T, s Spec, login string) *Camera { return NewCameraAt(t, "127.0.0.1", s, login) }

// NewCameraAt is like NewCamera, for an IP address in the calling thread's network namespace.
func NewCameraAt(t T, host string, s Spec, login string) *Camera {
	return newCamera(t, host, s, login, Quirks{})
}

// NewCameraWith is like NewCamera, for a camera with quirks.
func NewCameraWith(t T, q Quirks, s Spec, login string) *Camera {
	return newCamera(t, "127.0.0.1", s, login, q)
}

func newCamera(t T, host string, s Spec, login string, q Quirks) *Camera {
	c := &Camera{t: t, quirks: q, login: login, address: net.JoinHostPort(host, "0"), captured: map[int]time.Time{}, stop: func() {}}
	t.Cleanup(func() { c.stop() })
	c.Reboot(s)
	return c
}

// URL returns the camera's URL, without the login.
func (c *Camera) URL() string { return "rtsp://" + c.address + "/main" }

// Captured returns when the picture with a number was last captured.
func (c *Camera) Captured(number int) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.captured[number]
}

// Stop closes all connections and the port.
func (c *Camera) Stop() { c.stop() }

// Reboot stops the camera, and starts it on the same port with another video.
func (c *Camera) Reboot(s Spec) {
	c.t.Helper()
	pictures := c.encode(s)
	c.stop()
	c.rate, c.pictures = s.rate(), pictures
	video, encode := c.format()
	media := &description.Media{Type: description.MediaTypeVideo, Formats: []format.Format{video}}
	listener, err := net.Listen("tcp", c.address)
	c.check(err)
	c.address = listener.Addr().String()
	if c.quirks.SmallBuffer {
		listener = smallListener{listener, c}
	}
	listener = drainingListener{listener}
	done := make(chan struct{})
	h := handler{Camera: c, joiners: make(chan chan struct{}), stopped: done}
	server := &gortsplib.Server{Handler: h, RTSPAddress: c.address, WriteQueueSize: 4096, Listen: func(string, string) (net.Listener, error) { return listener, nil }}
	if c.quirks.SHA256 {
		server.AuthMethods = []auth.VerifyMethod{auth.VerifyMethodDigestSHA256}
	}
	if c.quirks.RefuseTCP != 0 {
		c.offerUDP(server)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.check(server.Start())
	stream := &gortsplib.ServerStream{Server: server, Desc: &description.Session{Medias: []*description.Media{media}}}
	c.check(stream.Initialize())
	c.stream = stream
	var playing sync.WaitGroup
	playing.Go(func() { c.play(h, stream, encode, s.First) })
	c.stop = sync.OnceFunc(func() {
		close(done)
		playing.Wait()
		stream.Close()
		server.Close()
	})
}

// Switch continues the running sessions with another video of the same rate, at the next keyframe.
func (c *Camera) Switch(s Spec) {
	c.t.Helper()
	c.switched.Store(new(c.encode(s)))
}

// encode returns the pictures of a video.
func (c *Camera) encode(s Spec) (pictures []picture) {
	c.t.Helper()
	if c.quirks.MJPEG {
		var still bytes.Buffer
		c.check(jpeg.Encode(&still, image.NewRGBA(image.Rect(0, 0, 64, 48)), nil))
		return []picture{{units: [][]byte{still.Bytes()}, isKeyframe: true}}
	}

	s.Name, s.Frames = "camera.h264", cmp.Or(s.Frames, 60*s.rate())
	s.Args = append(c.quirks.BFrames.args(c.quirks.H265), s.Args...)
	if c.quirks.H265 {
		s.Name, s.Args = "camera.hevc", append(H265(), s.Args...)
	}
	path := File(c.t, s)
	data, err := os.ReadFile(path)
	c.check(err)

	var units [][]byte
	for _, unit := range bytes.Split(data, []byte{0, 0, 1})[1:] {
		units = append(units, bytes.TrimRight(unit, "\x00"))
		if kind := unit[0] & 0x1f; c.quirks.H265 && unit[0]>>1 < 32 || !c.quirks.H265 && (kind == 1 || kind == 5) { // the picture's only slice
			hasParameterSets := len(units) > 1
			pictures, units = append(pictures, picture{units: units, isKeyframe: hasParameterSets}), nil
		}
	}

	if c.quirks.BFrames.Count > 0 {
		for sent, shown := range c.shownOrder(path) {
			pictures[sent].lead = shown - sent
		}
	}
	return pictures
}

type encodeFunc func(units [][]byte) ([]*rtp.Packet, error)

// format returns the format of the pictures, whose first has the parameter sets.
func (c *Camera) format() (format.Format, encodeFunc) {
	if c.quirks.MJPEG {
		mjpeg := &format.MJPEG{}
		encoder, err := mjpeg.CreateEncoder()
		c.check(err)
		return mjpeg, func(units [][]byte) ([]*rtp.Packet, error) { return encoder.Encode(units[0]) }
	}

	sets := c.pictures[0].units
	if c.quirks.H265 {
		h265 := &format.H265{PayloadTyp: 96, VPS: sets[0], SPS: sets[1], PPS: sets[2]}
		encoder, err := h265.CreateEncoder()
		c.check(err)
		return h265, encoder.Encode
	}
	h264 := &format.H264{PayloadTyp: 96, PacketizationMode: 1, SPS: sets[0], PPS: sets[1]}
	encoder, err := h264.CreateEncoder()
	c.check(err)
	return h264, encoder.Encode
}

// offerUDP gives the server an even port on loopback, and the next one.
func (c *Camera) offerUDP(server *gortsplib.Server) {
	for {
		first, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
		c.check(err)
		next := *first.LocalAddr().(*net.UDPAddr)
		next.Port++
		if next.Port%2 == 1 {
			if second, err := net.ListenUDP("udp", &next); err == nil {
				server.UDPRTPAddress, server.UDPRTCPAddress = first.LocalAddr().String(), next.String()
				server.ListenPacket = func(_, address string) (net.PacketConn, error) {
					return map[string]net.PacketConn{server.UDPRTPAddress: first, server.UDPRTCPAddress: second}[address], nil
				}
				return
			}
		}
		first.Close()
	}
}

// take decrements a positive count, and reports whether it has.
func take(count *atomic.Int64) bool { return count.Load() > 0 && count.Add(-1) >= 0 }

func (c *Camera) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *Camera) play(h handler, stream *gortsplib.ServerStream, encode encodeFunc, first int) {
	start, interval := time.Now(), time.Second/time.Duration(c.rate)
	tick := time.NewTicker(interval / 2)
	defer tick.Stop()
	var held picture // see Unstamped
	firstJoin := -1
	for n := 0; ; {
		select {
		case <-h.stopped:
			return
		case <-tick.C:
		}
		for ; !c.Stalled.Load() && time.Duration(n)*interval <= time.Since(start); n++ {
			if c.Frozen.Load() {
				continue
			}
			if n%c.rate == 0 && c.switched.Load() != nil {
				c.pictures = *c.switched.Swap(nil)
			}
			if hasJoined := h.letJoin(n); hasJoined && firstJoin < 0 {
				firstJoin = n
			}

			// A picture can be sent only after its capture, so B-frames delay all others.
			next := c.pictures[n%len(c.pictures)]
			shown := n + next.lead
			c.mu.Lock()
			c.captured[first+shown%len(c.pictures)] = start.Add(time.Duration(shown-c.quirks.BFrames.Count) * interval)
			c.mu.Unlock()

			if n%c.rate == 4 && take(&c.Unstamped) {
				held = next
				continue
			}
			if held.units != nil {
				shown = n - 1 + held.lead
			}
			packets, _ := encode(slices.Concat(held.units, next.units)) // fails only without units
			held = picture{}
			if (n%c.rate == 3 && take(&c.Lose)) || (n%c.rate == 0 && take(&c.LoseInKeyframe)) {
				packets = packets[:len(packets)-1]
			}
			ahead := c.Ahead.Load()
			if take(&c.Stray) || (firstJoin >= 0 && slices.Contains(c.quirks.Strays, n-firstJoin)) {
				ahead += 3600
			}
			for _, p := range packets {
				p.Timestamp = uint32(int64(shown*90000/cmp.Or(c.quirks.StampedFPS, c.rate)) + ahead*90000)
				_ = stream.WritePacketRTP(stream.Desc.Medias[0], p) // a client that is too slow loses it
			}
		}
	}
}

// handler serves a Camera from one start to its stop.
type handler struct {
	*Camera
	joiners chan chan struct{} // a session closes its channel when it receives the stream
	stopped <-chan struct{}
}

func (h handler) admit(conn *gortsplib.ServerConn, req *base.Request) (*base.Response, *gortsplib.ServerStream, error) {
	if user, password, needed := strings.Cut(h.login, ":"); needed && !conn.VerifyCredentials(req, user, password) {
		return &base.Response{StatusCode: base.StatusUnauthorized}, nil, liberrors.ErrServerAuth{}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return &base.Response{StatusCode: base.StatusOK}, h.stream, nil
}

func (h handler) OnRequest(_ *gortsplib.ServerConn, req *base.Request) {
	if req.Method == base.Teardown {
		h.Teardowns.Add(1)
	}
}

func (h handler) OnStreamWriteError(*gortsplib.ServerHandlerOnStreamWriteErrorCtx) {
	h.Overflows.Add(1)
}

func (h handler) OnDescribe(c *gortsplib.ServerHandlerOnDescribeCtx) (*base.Response, *gortsplib.ServerStream, error) {
	return h.admit(c.Conn, c.Request)
}

func (h handler) OnSetup(c *gortsplib.ServerHandlerOnSetupCtx) (*base.Response, *gortsplib.ServerStream, error) {
	if h.quirks.RefuseTCP != 0 && c.Transport.Protocol == gortsplib.ProtocolTCP {
		return &base.Response{StatusCode: base.StatusCode(h.quirks.RefuseTCP)}, nil, nil
	}
	return h.admit(c.Conn, c.Request)
}

func (h handler) OnPlay(c *gortsplib.ServerHandlerOnPlayCtx) (*base.Response, error) {
	if !h.admitPlayer(c.Session) {
		return &base.Response{StatusCode: base.StatusNotEnoughBandwidth}, nil
	}

	h.awaitTurn(c.Conn)
	h.Plays.Add(1)
	return &base.Response{StatusCode: base.StatusOK}, nil
}
