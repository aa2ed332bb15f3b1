package testkit

import (
	"encoding/binary"
	"hash/fnv"
	"io"
)

// Noise returns the first n bytes of the seed's stream.
func Noise[N int | int64](seed string, n N) []byte {
	data := make([]byte, n)
	newStream(seed).fill(data)
	return data
}

// NoiseReader returns the same bytes as Noise, without holding them.
func NoiseReader(seed string, n int64) io.Reader { return io.LimitReader(newStream(seed), n) }

type stream struct{ seed, offset uint64 }

func newStream(seed string) *stream {
	h := fnv.New64a()
	h.Write([]byte(seed))
	return &stream{seed: h.Sum64()}
}

func (s *stream) Read(p []byte) (int, error) {
	clear(p) // so that the race detector sees a write
	s.fill(p)
	return len(p), nil
}

//go:norace
func (s *stream) fill(p []byte) {
	for len(p) > 0 {
		x := s.seed + s.offset/8*0x9e3779b97f4a7c15 // SplitMix64
		x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
		x = (x ^ x>>27) * 0x94d049bb133111eb
		x ^= x >> 31
		n := 8
		if skip := s.offset % 8; skip == 0 && len(p) >= n {
			binary.LittleEndian.PutUint64(p, x)
		} else {
			p[0], n = byte(x>>(8*skip)), 1
		}
		p, s.offset = p[n:], s.offset+uint64(n)
	}
}
