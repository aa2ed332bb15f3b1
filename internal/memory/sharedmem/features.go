package sharedmem

import "github.com/framedb/framedb/client/wire"

// Features are bits above the version in a Hello. The Welcome repeats those that the agent
// supports.
const (
	// FeatureWriters allows a [Question], an [Offer] with a [Use], and an offer without a
	// descriptor, whose values are in the file of the previous offer. That file must be sealed
	// against shrinking.
	FeatureWriters = 1 << 8
	// FeatureKeep makes each frame of at least KeepFrom bytes that the reader gets as a consumer
	// stay until it is both acknowledged and named in a [Release].
	FeatureKeep = 1 << 9
)

// KeepFrom is the length in bytes below which a copy is cheaper than FeatureKeep.
const KeepFrom = 256 << 10

// Negotiate returns the agent's version and features for those of a Hello.
func Negotiate(hello uint16) uint16 {
	return min(hello&0xff, Version) | hello&(FeatureWriters|FeatureKeep)
}

// Use says who gets the values of an offer.
type Use uint8

// The uses of an offer. Only ForReaders needs Offer.Sent and Offer.Master.
const (
	// ForReaders serves consumers and readers by key.
	ForReaders Use = 0
	// ForConsumers serves only the consumers of the frame that has the commit's mark.
	ForConsumers Use = 1
	// ForKeeping asks the agent to keep all sizes of one frame of a local source. Its answer is a
	// [Kept], for which the writer must wait before it writes to Redis.
	ForKeeping Use = 2
)

// Kept answers an offer ForKeeping.
type Kept struct {
	// Descriptor is what to store under frames.DescriptorKey, in place of the values. If it is
	// empty, the agent has declined, and the values go to Redis.
	Descriptor string
}

// Question asks which sizes of a source the consumers of this node read. Its answer is a
// [Wanted].
type Question struct {
	Cluster wire.ClusterName
	Source  wire.SourceID
}

// Wanted lists the sizes that are worth an offer ForConsumers.
type Wanted struct{ Sizes []string }

// Release names frames that a reader with FeatureKeep has finished with, once for each
// delivery. It has no answer.
type Release struct{ Frames []Location }

// Kind is the kind of a packet that a client sends after the hello.
type Kind uint8

// The kinds that KindOf returns.
const (
	KindRequest  Kind = kindRequest
	KindOffer    Kind = kindOffer
	KindQuestion Kind = kindQuestion
	KindRelease  Kind = kindRelease
)

// KindOf tells which Parse method applies to a packet. It is 0 for an empty one.
func KindOf(packet []byte) Kind {
	switch {
	case len(packet) == 0:
		return 0
	case packet[0] == kindOfferFor:
		return KindOffer
	}
	return Kind(packet[0])
}

// Append appends the packet to b.
func (k *Kept) Append(b []byte) []byte { return appendText(append(b, kindKept), k.Descriptor) }

// Parse reads a packet.
func (k *Kept) Parse(packet []byte) error {
	p := parser{rest: packet}
	p.kind(kindKept)
	k.Descriptor = p.text()
	return p.end("kept")
}

// Append appends the packet to b.
func (q *Question) Append(b []byte) []byte {
	return appendText(appendText(append(b, kindQuestion), string(q.Cluster)), string(q.Source))
}

// Parse reads a packet.
func (q *Question) Parse(packet []byte) error {
	p := parser{rest: packet}
	p.kind(kindQuestion)
	*q = Question{Cluster: wire.ClusterName(p.text()), Source: wire.SourceID(p.text())}
	return p.end("question")
}

// Append appends the packet to b.
func (w *Wanted) Append(b []byte) []byte {
	b = order.AppendUint16(append(b, kindWanted), uint16(len(w.Sizes)))
	for _, size := range w.Sizes {
		b = appendText(b, size)
	}
	return b
}

// Parse reads a packet.
func (w *Wanted) Parse(packet []byte) error {
	p := parser{rest: packet}
	p.kind(kindWanted)
	w.Sizes = nil
	for range p.count(MaxKeys) {
		w.Sizes = append(w.Sizes, p.text())
	}
	return p.end("wanted")
}

// Append appends the packet to b.
func (r *Release) Append(b []byte) []byte {
	b = order.AppendUint16(append(b, kindRelease), uint16(len(r.Frames)))
	for _, at := range r.Frames {
		b = order.AppendUint64(b, uint64(at.Segment))
		b = order.AppendUint64(order.AppendUint64(b, at.Offset), at.Length)
	}
	return b
}

// Parse reads a packet.
func (r *Release) Parse(packet []byte) error {
	p := parser{rest: packet}
	p.kind(kindRelease)
	r.Frames = nil
	for range p.count(MaxReleased) {
		r.Frames = append(r.Frames, Location{Segment: SegmentID(p.u64()), Offset: p.u64(), Length: p.u64()})
	}
	return p.end("release")
}
