package integration

import (
	"bytes"
	"errors"
	"net"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framecache"
	"github.com/framedb/framedb/internal/memory/sharedmem"
	"github.com/framedb/framedb/internal/test/testkit"
)

// consume returns what a consumer finds in shared memory under a size of a frame, or nil.
func (s *cacheFixture) consume(reader uint64, key wire.FrameKey, size string) []byte {
	mark, _ := s.redis.Do(s.t.Context(), "PEXPIRETIME", key.Count()).Int64()
	loan := s.server.Lend(s.t.Context(), reader, "c1", []string{key.Data(size)}, []framecache.Mark{{Count: key.Count(), At: mark}})[0]
	if loan == nil {
		return nil
	}
	defer loan.End()
	return bytes.Clone(loan.Start(sharedmem.MaxOffered))
}

func TestDefaultSharingServesOnlyConsumers(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s := newCacheFixture(t, 64<<20)
	s.plane.Write(cam, "tag-a", "c1", `{"groups":true}`)
	db, consumer := s.open(), sharedmem.New(s.socket, func() string { return "" })
	defer consumer.Close()
	id, n := s.hold(consumer), 0
	put := func(opts frames.PutOptions) wire.FrameKey {
		n++
		if _, err := db.PutFrame(t.Context(), frame(n), map[string][]byte{"1x1": []byte("unread"), "8x8": []byte(frame(n).Count())}, opts); err != nil {
			t.Fatal(err)
		}
		return frame(n)
	}
	var key wire.FrameKey
	testkit.Until(t, "a frame that comes from its writer", func() error {
		written, filled := s.metric("written_total"), s.metric("filled_total")
		key = put(frames.PutOptions{})
		if got := s.consume(id, key, "8x8"); got != nil && string(got) != key.Count() {
			t.Fatalf("a consumer of %s gets %q", key, got)
		}
		if s.metric("written_total") != written+1 || s.metric("filled_total") != filled {
			return errors.New("the writer did not share exactly the size that is read")
		}
		return nil
	})
	s.set(key.Data("8x8"), []byte("replaced"))
	if got := s.text(db, client.ViewOptions{}, key.Data("8x8")); got != "replaced" {
		t.Errorf("a reader by key sees %q", got)
	}
	written := s.metric("written_total")
	if s.consume(id, put(frames.PutOptions{NoShare: true}), "8x8"); s.metric("written_total") != written {
		t.Error("NoShare has shared a frame")
	}
}

func TestFailingWriterCannotCorruptSharedFrames(t *testing.T) {
	t.Parallel()
	s := newCacheFixture(t, 64<<20)
	consumer := sharedmem.New(s.socket, func() string { return "" })
	defer consumer.Close()
	id, key := s.hold(consumer), frame(1)
	s.set(key.Data("8x8"), []byte("stored"))
	s.set(key.Count(), []byte("1"))
	s.redis.Do(t.Context(), "PEXPIREAT", key.Count(), int64(2e15))
	arrives := func(name string) {
		testkit.Until(t, name, func() error {
			got := s.consume(id, key, "8x8")
			if got == nil {
				return errors.New("the consumer gets a copy")
			} else if string(got) != "stored" {
				t.Fatalf("%s: the consumer gets %.20q", name, got)
			}
			return nil
		})
	}
	arrives("no writer")
	for name, size := range map[string]int64{"dies before its commit": 1 << 20, "shrinks its outbox": 0, "has a short sealed outbox": 10} {
		fd, err := unix.MemfdCreate("outbox", unix.MFD_ALLOW_SEALING)
		if err != nil {
			t.Fatal(err)
		}
		defer unix.Close(fd)
		unix.Ftruncate(fd, size)
		if size > 0 {
			unix.FcntlInt(uintptr(fd), unix.F_ADD_SEALS, unix.F_SEAL_SHRINK)
		}
		nc, err := net.DialUnix("unixpacket", nil, &net.UnixAddr{Name: sharedmem.SocketPath(s.socket)})
		if err != nil {
			t.Fatal(err)
		}
		packet := make([]byte, sharedmem.MaxPacket)
		nc.Write((&sharedmem.Hello{Version: sharedmem.Version | sharedmem.FeatureWriters}).Append(nil))
		nc.Read(packet)
		offer := sharedmem.Offer{Use: sharedmem.ForConsumers, Cluster: "c1", Values: []sharedmem.Value{{Key: key.Data("8x8"), Length: 1 << 20}}}
		nc.WriteMsgUnix(offer.Append(nil), unix.UnixRights(fd), nil)
		if _, err := nc.Read(packet); (err == nil) != strings.HasPrefix(name, "dies") {
			t.Errorf("a writer that %s is answered with %v", name, err)
		}
		nc.Close()
		arrives("a writer that " + name)
	}
}
