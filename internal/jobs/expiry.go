package jobs

import (
	"context"
	"slices"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// renewedAtOnce is how many small results share a transaction.
const renewedAtOnce = 64

// noteExpiry finds the results whose inputs were stored again with the same bytes and another lifetime.
// Those of recordings have a lifetime of their own.
func (p *pass) noteExpiry(c candidate, v verdict) {
	if v == verdictDone && !c.result.Expires.Equal(c.input.Expires) && !p.definition.isOnRecordings() {
		p.mistimed = append(p.mistimed, c.pair)
	}
	if len(p.mistimed) >= pageSize {
		p.correctExpiries()
	}
}

// correctExpiries stores those results again, each in place of the version that was listed. An error, such
// as a full bucket, holds up no work: the next pass tries again.
func (p *pass) correctExpiries() {
	b, mistimed := p.c.service.bucket(p.member.ID), p.mistimed
	p.mistimed = nil

	if p.definition.Parts {
		for _, one := range mistimed {
			saved, _ := b.savedOf(p.ctx, p.definition.Name, one.input.Key)
			b.expireSaved(p.ctx, saved, one.input.Expires)
		}
	}

	for some := range slices.Chunk(mistimed, renewedAtOnce) {
		if b.renewSmall(p.ctx, some) {
			continue
		}
		for _, one := range some {
			b.renew(p.ctx, one)
		}
	}
}

// renewSmall reports whether it has stored all results in one transaction.
func (b bucket) renewSmall(ctx context.Context, pairs []pair) bool {
	sums := map[objects.Key]objects.Sum{}
	for _, p := range pairs {
		sums[p.result.Key] = p.result.Sum
	}
	data, err := b.readSmall(ctx, sums)
	if err != nil || len(data) < len(pairs) {
		return false
	}

	var swaps []bodies.SmallSwap
	for _, p := range pairs {
		swaps = append(swaps, bodies.SmallSwap{Key: p.result.Key, Data: data[p.result.Key], SwapOptions: renewalOf(p)})
	}
	return b.swapAll(ctx, swaps) == nil
}

func (b bucket) renew(ctx context.Context, p pair) {
	r, err := b.store().Get(ctx, p.result.Key, objects.GetOptions{})
	if err != nil {
		return
	}
	defer r.Close()

	opts := renewalOf(p)
	opts.Size = &p.result.Size
	b.swap(ctx, p.result.Key, r, opts) // it fails if r is another version
}

func renewalOf(p pair) bodies.SwapOptions {
	opts := bodies.SwapOptions{PutOptions: objects.PutOptions{Expires: p.input.Expires}, Old: p.result.Name}
	opts.ContentType, opts.User = p.result.ContentType, p.result.User
	return opts
}
