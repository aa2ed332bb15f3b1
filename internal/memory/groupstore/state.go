package groupstore

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

// sourcesPerCall bounds the sources whose state one call reads, because Redis serves nobody else meanwhile.
const sourcesPerCall = 64

// GroupEnd is a group and its remaining lifetime.
type GroupEnd struct {
	Group wire.GroupName
	// In is the time until a group without consumers is removed. It is negative while the
	// group has consumers, and for a permanent group.
	In time.Duration
}

// GroupState is the state of one group on a cluster.
type GroupState struct {
	KeepLast  int
	Spread    bool
	Permanent bool
	// Generation changes with the consumers and the sources; see AssignSources.
	Generation string
	Consumers  map[string]json.RawMessage // by ID, with Join.Info
	Sources    []GroupSource              // sorted by name
}

// GroupSource is a group's state for one source. The counters start when the group is
// created.
type GroupSource struct {
	Source  wire.SourceID
	Owner   string // the consumer that gets its frames; empty when there is none
	Next    string // the consumer that becomes Owner when nothing is pending
	Waiting int64
	Oldest  time.Time // when the first waiting frame was announced
	Pending int64
	// PendingSince is when the oldest pending frame was delivered.
	PendingSince time.Time
	// Newest is when the source's newest frame was announced; zero without one.
	Newest time.Time
	// Moved is when the source moved here. It is set only while deliveries are held back; see
	// CopyGroups.
	Moved time.Time

	Acknowledged, Dropped, Failed, Lost, Redelivered, WithoutSize int64
	// Forwarded is the part of Acknowledged that a stage has handed on.
	Forwarded int64
	// OutOfOrder is the part of Forwarded that a stage with spread has handed on after a newer frame.
	OutOfOrder int64
	// Unreported counts the missed frames that the next delivery reports.
	Unreported int64
	// Skipped is when Failed, Lost or WithoutSize last grew. Reported is when a delivery last
	// reported missed frames. Both are zero if that never happened.
	Skipped, Reported time.Time
}

// Groups lists the groups of the cluster.
func (st Store) Groups(ctx context.Context) ([]GroupEnd, error) {
	reply, err := st.call(ctx, fnList, nil)
	answer := redismaster.Strings(reply)
	groups := make([]GroupEnd, 0, len(answer)/2)
	for i := 0; i+1 < len(answer); i += 2 {
		ms, _ := strconv.ParseInt(answer[i+1], 10, 64)
		groups = append(groups, GroupEnd{Group: wire.GroupName(answer[i]), In: time.Duration(ms) * time.Millisecond})
	}
	return groups, err
}

// GroupState returns the state of a group. The state of an unknown group is empty. A large
// group is read in pieces, but the counts of one source are always of one moment.
func (st Store) GroupState(ctx context.Context, g wire.GroupName) (GroupState, error) {
	reply, err := st.master.Read(ctx, "SMEMBERS", "framedb:sources:"+string(g))
	if err != nil {
		return GroupState{}, err
	}

	names := redismaster.Strings(reply)
	if len(names) <= sourcesPerCall {
		return st.groupState(ctx, string(g))
	}
	return st.groupStateInPieces(ctx, g, names)
}

// GroupStateOf is like GroupState, but has only those of the given sources that the group reads.
func (st Store) GroupStateOf(ctx context.Context, g wire.GroupName, sources []wire.SourceID) (GroupState, error) {
	names := make([]string, len(sources))
	for i, source := range sources {
		names[i] = string(source)
	}
	return st.groupStateInPieces(ctx, g, names)
}

func (st Store) groupStateInPieces(ctx context.Context, g wire.GroupName, sources []string) (all GroupState, _ error) {
	slices.Sort(sources)

	for piece := range slices.Chunk(slices.Compact(sources), sourcesPerCall) {
		s, err := st.groupState(ctx, append([]string{string(g), "queues"}, piece...)...)
		if err != nil {
			return GroupState{}, err
		}

		// The first piece gives the generation, so that it is not newer than any source's state.
		if piece[0] == sources[0] {
			all = s
		} else {
			all.Sources = append(all.Sources, s.Sources...)
		}
	}
	return all, nil
}

// GroupOwners is like GroupState, but much cheaper: it leaves out Waiting, Oldest and Newest.
func (st Store) GroupOwners(ctx context.Context, g wire.GroupName) (GroupState, error) {
	return st.groupState(ctx, string(g), "owners")
}

func (st Store) groupState(ctx context.Context, args ...string) (GroupState, error) {
	reply, err := st.call(ctx, fnList, args)
	answer, _ := reply.([]any)
	if err != nil || len(answer) != 5 {
		return GroupState{}, err
	}
	fields := pairsOf(redismaster.Strings(answer[0]))
	s := GroupState{Spread: fields["spread"] == "1", Permanent: answer[4] == int64(1), Generation: fields["generation"], Consumers: map[string]json.RawMessage{}}
	s.KeepLast, _ = strconv.Atoi(fields["keep"])
	for id, info := range pairsOf(redismaster.Strings(answer[1])) {
		s.Consumers[id] = json.RawMessage(info)
	}
	sources, moved := redismaster.Strings(answer[2]), pairsOf(redismaster.Strings(answer[3]))
	for i := 0; i+3 < len(sources); i += 4 {
		source := sourceIn(fields, sources[i], sources[i+1], sources[i+2], sources[i+3])
		if ms, err := strconv.ParseInt(moved[sources[i]], 10, 64); err == nil {
			source.Moved = time.UnixMilli(ms)
		}
		s.Sources = append(s.Sources, source)
	}
	slices.SortFunc(s.Sources, func(a, b GroupSource) int { return strings.Compare(string(a.Source), string(b.Source)) })
	return s, nil
}

func sourceIn(fields map[string]string, name, waiting, first, newest string) GroupSource {
	count := func(letter string) int64 {
		n, _ := strconv.ParseInt(fields[letter+name], 10, 64)
		return n
	}
	s := GroupSource{
		Source: wire.SourceID(name), Owner: fields["o"+name], Next: fields["n"+name], Pending: count("p"),
		Acknowledged: count("a"), Dropped: count("d"), Failed: count("f"), Lost: count("l"), Redelivered: count("r"), WithoutSize: count("z"),
		Forwarded: count("h"), OutOfOrder: count("L"),
	}
	s.Waiting, _ = strconv.ParseInt(waiting, 10, 64)
	s.Oldest, s.Newest = announcedAt(first), announcedAt(newest)
	reported := "s"
	if name == "pread" { // see reported in group.lua
		reported = "S"
	}
	s.Unreported = max(0, s.Dropped+s.Lost-count(reported))
	at := func(letter string) time.Time {
		if ms := count(letter); ms > 0 {
			return time.UnixMilli(ms)
		}
		return time.Time{}
	}
	s.Skipped, s.Reported = at("m"), at("q")
	if s.Pending > 0 {
		s.PendingSince = at("t")
	}
	return s
}

// UsesGroups reports whether the cluster holds a group or a history. It loads no functions.
func (st Store) UsesGroups(ctx context.Context) (bool, error) {
	reply, err := st.master.Read(ctx, "EXISTS", "framedb:ends", "framedb:histories")
	return reply != int64(0), err
}

// GroupEvents returns the cluster's newest 100 events, the oldest first.
func (st Store) GroupEvents(ctx context.Context) ([]wire.GroupEvent, error) {
	reply, err := st.master.Read(ctx, "LRANGE", "framedb:events", "0", "-1")
	var events []wire.GroupEvent
	for _, text := range redismaster.Strings(reply) {
		var e wire.GroupEvent
		if json.Unmarshal([]byte(text), &e) == nil {
			e.Cluster = st.master.Name()
			events = append(events, e)
		}
	}
	return events, err
}

// RecordGroupEvent adds an event, with the time of the cluster's master.
func (st Store) RecordGroupEvent(ctx context.Context, e wire.GroupEvent) error {
	text, err := json.Marshal(e)
	if err == nil {
		_, err = st.number(ctx, fnRecord, []string{string(text)})
	}
	return err
}

func pairsOf(list []string) map[string]string {
	m := make(map[string]string, len(list)/2)
	for i := 0; i+1 < len(list); i += 2 {
		m[list[i]] = list[i+1]
	}
	return m
}

// AssignSources assigns sources to consumers. Each assignment takes effect once the source
// has no pending frames. An empty ID unassigns the source. If the group's generation has
// changed, AssignSources does nothing and returns false.
func (st Store) AssignSources(ctx context.Context, g wire.GroupName, generation string, owners map[wire.SourceID]string) (bool, error) {
	args := []string{string(g), generation}
	for _, source := range slices.Sorted(maps.Keys(owners)) {
		args = append(args, string(source), owners[source])
	}
	n, err := st.number(ctx, fnAssign, args)
	return n == 1, err
}
