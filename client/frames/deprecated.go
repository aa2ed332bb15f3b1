package frames

import (
	"context"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/frames/framewrite"
	"github.com/framedb/framedb/internal/frames/groupstore"
)

// This file keeps programs compiling that use the consumer groups of a cluster directly, or that
// assemble a write themselves. Nothing in FrameDB calls it.

// Deprecated: Use the consumers and groups of package client.
type (
	Delivery     = groupstore.Delivery
	Demand       = groupstore.Demand
	Delivered    = groupstore.Delivered
	Outcome      = groupstore.Outcome
	Return       = groupstore.Return
	Consumer     = groupstore.Consumer
	Join         = groupstore.Join
	Joined       = groupstore.Joined
	Backlog      = groupstore.Backlog
	Plan         = groupstore.Plan
	GroupPlan    = groupstore.GroupPlan
	SourcePlan   = groupstore.SourcePlan
	Subscription = groupstore.Subscription
	Report       = groupstore.Report
	Credit       = groupstore.Credit
	Relieved     = groupstore.Relieved
	RunUpdate    = groupstore.RunUpdate
	RunReport    = groupstore.RunReport
	RunGroup     = groupstore.RunGroup
	RunPhase     = groupstore.RunPhase
	WitnessedRun = groupstore.WitnessedRun
	RunEnds      = groupstore.RunEnds
	SourceState  = groupstore.SourceState
	GroupEnd     = groupstore.GroupEnd
	GroupState   = groupstore.GroupState
	GroupSource  = groupstore.GroupSource
)

// Deprecated: Use the consumers and groups of package client.
const (
	MaxKeepLast      = groupstore.MaxKeepLast
	FromStart        = groupstore.FromStart
	MaxFailures      = groupstore.MaxFailures
	Acknowledged     = groupstore.Acknowledged
	Lost             = groupstore.Lost
	WithoutSize      = groupstore.WithoutSize
	AnnouncedChannel = groupstore.AnnouncedChannel
	RunRunning       = groupstore.RunRunning
	RunDraining      = groupstore.RunDraining
	RunEnded         = groupstore.RunEnded
)

// Deprecated: Use the consumers and groups of package client.
var ErrSuperseded = groupstore.ErrSuperseded

// Deprecated: Use the consumers and groups of package client.
func GroupsKey(source wire.SourceID) string { return groupstore.GroupsKey(source) }

// Deprecated: Use the consumers and groups of package client.
func WaitingKey(g wire.GroupName, source wire.SourceID) string {
	return groupstore.WaitingKey(g, source)
}

// Deprecated: Use the consumers and groups of package client.
func ParseEntry(entry string) (Delivery, error) { return groupstore.ParseEntry(entry) }

// Deprecated: Use the consumers and groups of package client.
func ParsePush(message string) (Credit, Delivery, error) { return groupstore.ParsePush(message) }

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) Deliver(ctx context.Context, m Consumer, d Demand) (Delivered, error) {
	return c.groups().Deliver(ctx, m, d)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) TakeFrames(ctx context.Context, m Consumer, n, maxHeld int, done ...Mark) ([]Delivery, error) {
	return c.groups().TakeFrames(ctx, m, n, maxHeld, done...)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) HeldFrames(ctx context.Context, m Consumer) ([]Delivery, error) {
	return c.groups().HeldFrames(ctx, m)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) EndFrames(ctx context.Context, m Consumer, reason Outcome, marks []Mark) (int, error) {
	return c.groups().EndFrames(ctx, m, reason, marks)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) ReturnFrames(ctx context.Context, m Consumer, marks []Mark, ret Return) (int, error) {
	return c.groups().ReturnFrames(ctx, m, marks, ret)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) ReturnOthers(ctx context.Context, m Consumer, known []Mark) (int, error) {
	return c.groups().ReturnOthers(ctx, m, known)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) ReturnUnknown(ctx context.Context, m Consumer, known []Mark) (int, error) {
	return c.groups().ReturnUnknown(ctx, m, known)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) Announce(ctx context.Context, frames []Announcement) (int, error) {
	return c.groups().Announce(ctx, frames)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) Adopt(ctx context.Context, frames []Announcement, minCount func(wire.SourceID) int) (int, error) {
	return c.groups().Adopt(ctx, frames, minCount)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) JoinGroup(ctx context.Context, j Join) (Joined, error) {
	return c.groups().JoinGroup(ctx, j)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) LeaveGroup(ctx context.Context, m Consumer) (int, error) {
	return c.groups().LeaveGroup(ctx, m)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) ExpireConsumer(ctx context.Context) (m Consumer, held int, err error) {
	return c.groups().ExpireConsumer(ctx)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) EndGroup(ctx context.Context) (g wire.GroupName, more bool, err error) {
	return c.groups().EndGroup(ctx)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) Backlogs(ctx context.Context, g wire.GroupName, sources []wire.SourceID) ([]Backlog, error) {
	return c.groups().Backlogs(ctx, g, sources)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) HoldSource(ctx context.Context, g wire.GroupName, source wire.SourceID) error {
	return c.groups().HoldSource(ctx, g, source)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) OpenSource(ctx context.Context, g wire.GroupName, source wire.SourceID, stay uint64, r Report) (bool, error) {
	return c.groups().OpenSource(ctx, g, source, stay, r)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) ForgetReport(ctx context.Context, g wire.GroupName, source wire.SourceID, r Report) error {
	return c.groups().ForgetReport(ctx, g, source, r)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) CopyGroups(ctx context.Context, source wire.SourceID, to *Cluster) error {
	return c.groups().CopyGroups(ctx, source, to.groups())
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) SourceArrived(ctx context.Context, g wire.GroupName, source wire.SourceID) error {
	return c.groups().SourceArrived(ctx, g, source)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) RetireSource(ctx context.Context, g wire.GroupName, source wire.SourceID) error {
	return c.groups().RetireSource(ctx, g, source)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) Unsubscribe(ctx context.Context, g wire.GroupName, source wire.SourceID, index uint64, handOver bool) (r Report, retired bool, err error) {
	return c.groups().Unsubscribe(ctx, g, source, index, handOver)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) Subscribe(ctx context.Context, p Plan) error {
	return c.groups().Subscribe(ctx, p)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) Apply(ctx context.Context, p Plan, after uint64) error {
	return c.groups().Apply(ctx, p, after)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) Applied(ctx context.Context) (uint64, error) {
	return c.groups().Applied(ctx)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) ClaimSources(ctx context.Context, m Consumer, sources []wire.SourceID) (bool, error) {
	return c.groups().ClaimSources(ctx, m, sources)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) NeglectSources(ctx context.Context, g wire.GroupName, generation string, sources []wire.SourceID) (ended []wire.SourceID, err error) {
	return c.groups().NeglectSources(ctx, g, generation, sources)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) CloseSource(ctx context.Context, g wire.GroupName, source wire.SourceID) error {
	return c.groups().CloseSource(ctx, g, source)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) RemoveGroup(ctx context.Context, g wire.GroupName, index uint64) error {
	return c.groups().RemoveGroup(ctx, g, index)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) RevokeCredit(ctx context.Context, m Consumer, credit Credit) error {
	return c.groups().RevokeCredit(ctx, m, credit)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) Relieve(ctx context.Context) (Relieved, error) {
	return c.groups().Relieve(ctx)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) UpdateRun(ctx context.Context, source wire.SourceID, u RunUpdate) (r RunReport, err error) {
	return c.groups().UpdateRun(ctx, source, u)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) HasRun(ctx context.Context, source wire.SourceID) (bool, error) {
	return c.groups().HasRun(ctx, source)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) RunBacklog(ctx context.Context, source wire.SourceID) (backlog int64, running bool, err error) {
	return c.groups().RunBacklog(ctx, source)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) TendRuns(ctx context.Context, expire bool) error {
	return c.groups().TendRuns(ctx, expire)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) WitnessRuns(ctx context.Context, m Consumer, sources ...wire.SourceID) ([]WitnessedRun, error) {
	return c.groups().WitnessRuns(ctx, m, sources...)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) RunEnds(ctx context.Context) (RunEnds, error) {
	return c.groups().RunEnds(ctx)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) Unannounced(ctx context.Context, match func(wire.SourceID) bool) ([]Announcement, error) {
	return c.groups().Unannounced(ctx, match)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) SourceStates(ctx context.Context) ([]SourceState, error) {
	return c.groups().SourceStates(ctx)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) SetHistory(ctx context.Context, source wire.SourceID, frames int) error {
	return c.groups().SetHistory(ctx, source, frames)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) ForgetSource(ctx context.Context, source wire.SourceID) error {
	return c.groups().ForgetSource(ctx, source)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) Groups(ctx context.Context) ([]GroupEnd, error) {
	return c.groups().Groups(ctx)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) GroupState(ctx context.Context, g wire.GroupName) (GroupState, error) {
	return c.groups().GroupState(ctx, g)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) GroupOwners(ctx context.Context, g wire.GroupName) (GroupState, error) {
	return c.groups().GroupOwners(ctx, g)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) UsesGroups(ctx context.Context) (bool, error) {
	return c.groups().UsesGroups(ctx)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) GroupEvents(ctx context.Context) ([]wire.GroupEvent, error) {
	return c.groups().GroupEvents(ctx)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) RecordGroupEvent(ctx context.Context, e wire.GroupEvent) error {
	return c.groups().RecordGroupEvent(ctx, e)
}

// Deprecated: Use the consumers and groups of package client.
func (c *Cluster) AssignSources(ctx context.Context, g wire.GroupName, generation string, owners map[wire.SourceID]string) (bool, error) {
	return c.groups().AssignSources(ctx, g, generation, owners)
}

// Deprecated: Use FrameDB.PutFrame or FrameDB.StoreOnce of package client.
const (
	AnnouncingKey    = framewrite.AnnouncingKey
	FewSizes         = framewrite.FewSizes
	FrameTokenPrefix = framewrite.FrameTokenPrefix
	LanePrefix       = framewrite.LanePrefix
)

// Deprecated: Use FrameDB.PutFrame of package client.
func RecordsFormat(format string) bool { return framewrite.RecordsFormat(format) }

// Deprecated: Use FrameDB.PutFrame of package client.
func NeedsFormat(pairs []Pair, format string) bool {
	return len(framewrite.NeedRecord(pairs, format)) > 0
}

// Deprecated: Use FrameDB.PutFrame of package client.
func (c *Cluster) PutAnnounced(ctx context.Context, pairs []Pair, opts PutOptions, a Announcement) error {
	_, err := framewrite.StoreAnnounced(ctx, c.client(), pairs, a, opts.forWrite())
	return err
}

// Deprecated: Use FrameDB.PutFrame of package client.
func (c *Cluster) PutFrame(ctx context.Context, frame wire.FrameKey, pairs []Pair, opts PutOptions, groups bool) error {
	_, err := c.PutFrameMarked(ctx, frame, pairs, opts, groups)
	return err
}

// Deprecated: Use FrameDB.PutFrame of package client.
func (c *Cluster) PutFrameMarked(ctx context.Context, frame wire.FrameKey, pairs []Pair, opts PutOptions, groups bool) (int64, error) {
	if groups {
		a := Announcement{Frame: frame, Time: opts.Time, Format: opts.Format, Meta: []byte(opts.Meta)}
		_, a.Sizes = framewrite.SizesOf(pairs)
		return framewrite.StoreAnnounced(ctx, c.client(), pairs, a, opts.forWrite())
	}
	_, err := framewrite.Plan(framewrite.Frame{Key: frame, Meta: opts.Meta}, []framewrite.Target{{}}, framewrite.Rules{})
	if err == nil && len(pairs) > 0 {
		o := opts.forWrite()
		o.NoSizes = true
		_, err = framewrite.StoreLanes(ctx, c.client(), []Lane{{Frames: []LaneFrame{{Pairs: pairs, Format: opts.Format}}}}, o)
	}
	return 0, err
}

// Deprecated: Use FrameDB.StoreOnce of package client.
func (c *Cluster) StoreOnce(ctx context.Context, lanes []Lane, opts PutOptions) ([][]Stored, error) {
	o := opts.forWrite()
	o.Once = true
	return framewrite.StoreLanes(ctx, c.client(), lanes, o)
}

// Deprecated: Writers record their sizes themselves.
func (c *Cluster) LearnFrames(ctx context.Context, lane Lane) error {
	return framewrite.LearnFrames(ctx, c.client(), lane)
}
