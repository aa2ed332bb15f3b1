package membership

import (
	"context"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// store lists the calls that a membership makes to its cluster.
type store interface {
	// Sync makes these.
	ClaimSources(ctx context.Context, m groupstore.Consumer, sources []wire.SourceID) (bool, error)
	HeldFrames(ctx context.Context, m groupstore.Consumer) ([]groupstore.Delivery, error)
	JoinGroup(ctx context.Context, j groupstore.Join) (groupstore.Joined, error)
	JoinGroupLate(ctx context.Context, j groupstore.Join) (groupstore.Joined, error)
	LeaveGroup(ctx context.Context, m groupstore.Consumer) (int, error)
	NoteTimes(ctx context.Context, g wire.GroupName, t groupstore.Times) error
	Revise(ctx context.Context, g wire.GroupName, p groupstore.GroupPlan) error
	Subscribe(ctx context.Context, p groupstore.Plan) error

	// These deliver or finish frames, and are made with Membership.calls held.
	Deliver(ctx context.Context, m groupstore.Consumer, d groupstore.Demand) (groupstore.Delivered, error)
	EndFrames(ctx context.Context, m groupstore.Consumer, reason groupstore.Outcome, marks []groupstore.Mark) (int, error)
	Forward(ctx context.Context, m groupstore.Consumer, f groupstore.Forwarding) error
	ReturnFrames(ctx context.Context, m groupstore.Consumer, marks []groupstore.Mark, ret groupstore.Return) (int, error)
	ReturnUnknown(ctx context.Context, m groupstore.Consumer, known []groupstore.Mark) (int, error)
	RevokeCredit(ctx context.Context, m groupstore.Consumer, credit groupstore.Credit) error
}

var _ store = groupstore.Store{}
