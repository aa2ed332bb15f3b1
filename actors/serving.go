package actors

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/resp"
	"github.com/framedb/framedb/raftstore/state"
)

// probesPerGrace is how often a cluster without its agent is probed within the grace period. A
// busy Redis may miss a probe, so the cluster is replaced only if it misses all of them.
const probesPerGrace = 6

// withoutAgent returns the clusters that a takeover would empty, although their Redis may outlive their agent.
func (in *owners) withoutAgent() (clusters []item) {
	for _, i := range in.items {
		if i.binding == bound && i.owner != "" && !in.alive[i.owner] && !i.removing() {
			clusters = append(clusters, i)
		}
	}
	return clusters
}

// probeClusters updates in.served if a probe is due, or if the plan would empty a cluster. It reports
// whether a Redis has answered.
func (a *assigner) probeClusters(ctx context.Context, view *state.View, in *owners, plan *ownersPlan) bool {
	clusters := in.withoutAgent()
	isAtStake := slices.ContainsFunc(clusters, func(i item) bool { return plan.isAssigned(i.Item) })
	if len(clusters) == 0 || (!isAtStake && in.now.Sub(a.probedAt) < in.grace/probesPerGrace) {
		return false
	}

	a.probedAt = in.now
	serving := a.serving(ctx, view, clusters)
	for _, i := range serving {
		in.served[i.tenure()] = in.now
	}
	return len(serving) > 0
}

// serving returns the clusters of which a Redis answers.
func (a *Actors) serving(ctx context.Context, view *state.View, clusters []item) (serving []item) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()

	answers := make([]atomic.Bool, len(clusters))
	var probes task.Group
	for n, i := range clusters {
		for _, member := range view.InstancesOf(i.Cluster) {
			probes.Go(func() {
				if a.redisAnswers(ctx, member) {
					answers[n].Store(true)
				}
			})
		}
	}
	probes.Wait()

	for n, i := range clusters {
		if answers[n].Load() {
			serving = append(serving, i)
		}
	}
	return serving
}

// redisAnswers counts a refusal as an answer: a Redis without its agent misses a change of the password.
func (a *Actors) redisAnswers(ctx context.Context, member *wire.Instance) bool {
	_, err := a.sentinels.Using(member.TLS).Of(member.Cluster).Role(ctx, wire.Endpoint{Host: member.Host, Port: member.Port})
	return err == nil || resp.CodeOf(err) != ""
}
