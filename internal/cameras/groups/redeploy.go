package groups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/assign"
	"github.com/framedb/framedb/internal/cameras/groups/records"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

// waitError is a refusal whose cause will pass; see wire.Consuming.Wait.
type waitError struct{ error }

func (e waitError) Unwrap() error { return e.error }

// mustWait reports whether a consumer should try again after an error of Open, for as long as it takes.
func mustWait(err error) bool {
	_, waits := errors.AsType[waitError](err)
	return waits
}

// isSettingRefused reports whether Redis has refused a consumer because its group has other settings.
func isSettingRefused(err error) bool {
	if !errors.Is(err, wire.ErrConflict) || mustWait(err) {
		return false
	}

	field := wire.AsError(err).Field
	return field == "keep_last" || field == "spread"
}

// settings is what all consumers of a group have in common.
type settings struct {
	keepLast        int
	spread, forward bool
}

// with returns the settings after those that a consumer names.
func (s settings) with(in *wire.Consume) settings {
	if in.NamesKeepLast() {
		s.keepLast = in.KeepLast
	}
	if in.NamesSpread() {
		s.spread = in.Spread
	}
	s.forward = in.Forward
	return s
}

// conflict returns an ErrConflict about the first setting that differs from the wanted ones.
func (s settings) conflict(wanted settings, group wire.GroupName, remedy string) error {
	var has, wants any = s.forward, wanted.forward
	field := "forward"
	switch {
	case s.keepLast != wanted.keepLast:
		field, has, wants = "keep_last", s.keepLast, wanted.keepLast
	case s.spread != wanted.spread:
		field, has, wants = "spread", s.spread, wanted.spread
	}

	return wire.InField(field, wire.Errorf(wire.CodeConflict, "group %s has %s %v, not %v, %s", group, field, has, wants, remedy))
}

// giveTo sets a consumer's settings, and returns a note for each that its program may not expect.
func (s settings) giveTo(in *wire.Consume) (notes []string) {
	if s.keepLast != max(in.KeepLast, 1) {
		notes = append(notes, fmt.Sprintf("group %s keeps its keep_last %d; start with another value to change it", in.Group, s.keepLast))
	}
	if s.spread != in.Spread {
		notes = append(notes, fmt.Sprintf("group %s keeps its spread %t; start with another value to change it", in.Group, s.spread))
	}

	in.KeepLast, in.Spread = s.keepLast, s.spread
	return notes
}

// settle makes a consumer and its named group agree. The group gets the settings that the consumer
// names, and the consumer gets the others. After an error, the group is as it was.
//
// Errors: ErrConflict, ErrUnavailable, ErrTooLarge.
func (h *Hub) settle(ctx context.Context, in *wire.Consume, askRedis bool) (notes []string, err error) {
	v := h.cfg.View()
	g := recordOf(v, in)
	if g == nil && !askRedis {
		return nil, nil
	}
	if g == nil {
		g = &state.Group{Name: in.Group, KeepLast: 1, Forward: in.Forward}
	}
	if g.Permanent || (g.Forward && !in.Forward) { // see overridden and admitStage
		return nil, nil
	}

	// A consumer that resumes is older than the revision, and must not undo it.
	current := settings{g.KeepLast, g.Spread, g.Forward}
	resumes := in.Resumed && g.Forward == in.Forward
	if resumes && g.Revised > 0 {
		return current.giveTo(in), nil
	}
	if !askRedis && (resumes || current.with(in) == current) {
		return current.with(in).giveTo(in), nil
	}

	// A consumer that only a silent cluster knows is not harmed: it follows the record.
	found, _ := h.groupStates(ctx, v, g, in.Sources)
	for _, s := range found {
		// Data from before format 5 may have other settings for the group on each cluster.
		if resumes && s.Consumers[in.Consumer] != nil {
			return settings{s.KeepLast, s.Spread, g.Forward}.giveTo(in), nil
		}
	}
	if g.Revised == 0 {
		current = settingsInUse(current, found)
	}

	wanted := current.with(in)
	if err := checkReplaceable(g.Name, current, wanted, found); err != nil {
		return nil, err
	}

	notes = wanted.giveTo(in)
	if err := h.replaceSettings(ctx, in); err != nil && wanted != current {
		return nil, err
	}
	return notes, nil
}

// settingsInUse corrects the recorded settings by those of a cluster that has consumers or waiting frames.
func settingsInUse(s settings, found []groupstore.GroupState) settings {
	at := slices.IndexFunc(found, func(g groupstore.GroupState) bool { return len(g.Consumers) > 0 })
	if at < 0 {
		at = slices.IndexFunc(found, hasWaitingFrames)
	}
	if at >= 0 {
		s.keepLast, s.spread = found[at].KeepLast, found[at].Spread
	}
	return s
}

func hasWaitingFrames(g groupstore.GroupState) bool {
	return slices.ContainsFunc(g.Sources, func(s groupstore.GroupSource) bool { return s.Waiting > 0 })
}

// checkReplaceable returns an ErrConflict if a group must keep its settings for now.
func checkReplaceable(group wire.GroupName, current, wanted settings, found []groupstore.GroupState) error {
	if current == wanted {
		return nil
	}

	others := consumersIn(found)
	if len(others) > 0 {
		return waitError{current.conflict(wanted, group, fmt.Sprintf("until its consumers have stopped, such as %q on %s", others[0].Client, others[0].Node))}
	}
	return nil
}

// replaceSettings records a consumer's settings as those of its group.
func (h *Hub) replaceSettings(ctx context.Context, in *wire.Consume) error {
	ctx, cancel := context.WithTimeout(ctx, h.clusterTimeout)
	defer cancel()

	cmd := h.joinCommand(in)
	cmd.Replace = true
	err := records.Propose(ctx, h.cfg.Store, cmd)
	if err == nil || errors.Is(err, wire.ErrConflict) || errors.Is(err, wire.ErrTooLarge) {
		return err
	}
	return waitError{wire.Errorf(wire.CodeUnavailable, "group %s keeps its settings until the agents have a leader: %v", in.Group, err)}
}

// groupStates returns a group's state on each of its clusters that answers, and the errors of the others.
func (h *Hub) groupStates(ctx context.Context, v *state.View, g *state.Group, patterns []string) (found []groupstore.GroupState, failed map[wire.ClusterName]error) {
	var mu sync.Mutex
	failed = h.forEachCluster(ctx, v, clustersOf(v, g, patterns), func(ctx context.Context, to *frames.Cluster) error {
		s, err := clusterpool.Groups(to).GroupState(ctx, g.Name)
		if err != nil {
			return err
		}

		mu.Lock()
		defer mu.Unlock()
		found = append(found, s)
		return nil
	})
	return found, failed
}

// clustersOf returns the clusters that may have a group, if it also reads further patterns. The record
// lists a cluster only after its owner has reported it.
func clustersOf(v *state.View, g *state.Group, patterns []string) []wire.ClusterName {
	clusters := slices.Clone(g.Clusters)
	for _, h := range v.Handovers(g.Name) {
		clusters = append(clusters, h.Cluster)
	}

	patterns = slices.Clone(patterns)
	for _, p := range g.Patterns {
		patterns = append(patterns, p.Sources)
	}
	slices.Sort(patterns)
	for _, pattern := range slices.Compact(patterns) {
		for source := range v.SourcesMatching(pattern) {
			for _, m := range v.GroupedMappings(source) {
				clusters = append(clusters, m.Cluster)
			}
		}
	}

	slices.Sort(clusters)
	return slices.DeleteFunc(slices.Compact(clusters), func(name wire.ClusterName) bool { return name == "" || !isOpen(v, name) })
}

// consumersIn returns each consumer of a group once, by ID.
func consumersIn(found []groupstore.GroupState) (all []assign.Description) {
	infos := map[string]json.RawMessage{}
	for _, g := range found {
		maps.Copy(infos, g.Consumers)
	}

	for _, id := range slices.Sorted(maps.Keys(infos)) {
		var d assign.Description
		json.Unmarshal(infos[id], &d) // a consumer without a description asks for nothing
		all = append(all, d)
	}
	return all
}
