package sharedmem

import (
	"context"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const (
	// offerTimeout bounds each wait of a writer for the agent, so that a frozen agent
	// does not stop a camera.
	offerTimeout = 100 * time.Millisecond
	// wantedTTL is how long the answer to a Question is used.
	wantedTTL = 500 * time.Millisecond
)

// Offered is an offer that waits for the result of the write to Redis.
type Offered struct {
	conn     *conn
	answered bool
}

// Offer hands the agent values that the caller is about to store under keys on this
// master. It does not wait for the agent, which copies them while the caller writes
// to Redis. Call Commit afterwards, whether or not the write succeeded.
//
// Errors: ErrTooLarge (more than MaxKeys or MaxOffered), ErrUnavailable, ctx.Err().
func (c *Client) Offer(ctx context.Context, cluster wire.ClusterName, master wire.Endpoint, keys []string, values [][]byte) (Offered, error) {
	return c.offer(ctx, offerTimeout, Offer{Cluster: cluster, Master: master}, keys, values)
}

// OfferToConsumers is like Offer, but only consumers get the values. See [Client.Wanted].
func (c *Client) OfferToConsumers(ctx context.Context, cluster wire.ClusterName, keys []string, values [][]byte) (Offered, error) {
	return c.offer(ctx, offerTimeout, Offer{Use: ForConsumers, Cluster: cluster}, keys, values)
}

// Keep is like Offer for a frame of a local source, but waits for the agent's answer.
func (c *Client) Keep(ctx context.Context, cluster wire.ClusterName, format string, keys []string, values [][]byte) (Offered, Kept, error) {
	offered, err := c.offer(ctx, answerTimeout, Offer{Use: ForKeeping, Cluster: cluster, Format: format}, keys, values)
	if err != nil {
		return Offered{}, Kept{}, err
	}
	cn, kept := offered.conn, Kept{}
	n, err := cn.nc.Read(cn.packet)
	if err == nil {
		err = kept.Parse(cn.packet[:n])
	}
	if err != nil {
		c.fail(cn, err)
		return Offered{}, Kept{}, unavailable(err)
	}
	return Offered{conn: cn, answered: true}, kept, nil
}

func (c *Client) offer(ctx context.Context, timeout time.Duration, offer Offer, keys []string, values [][]byte) (Offered, error) {
	total := 0
	for i, key := range keys {
		offer.Values = append(offer.Values, Value{Key: key, Length: uint32(len(values[i]))})
		total += len(values[i])
	}
	if len(keys) > MaxKeys || total > MaxOffered {
		return Offered{}, wire.Errorf(wire.CodeTooLarge, "%d values of %d bytes: an offer has at most %d values and %d bytes", len(keys), total, MaxKeys, MaxOffered)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cn, err := c.take(ctx)
	if err != nil {
		return Offered{}, err
	}
	isNew, err := cn.outbox.fill(values, total)
	if err == nil {
		var file []byte
		if isNew {
			file = rights(cn.outbox.fd)
		}
		offer.Sent = Now()
		cn.nc.SetDeadline(time.Now().Add(timeout))
		_, _, err = cn.nc.WriteMsgUnix(offer.Append(cn.packet[:0]), file, nil)
	}
	if err != nil {
		c.fail(cn, err)
		return Offered{}, unavailable(err)
	}
	return Offered{conn: cn}, nil
}

// Commit tells the agent the result of the write. If that fails, readers get the
// values from Redis. It does nothing on the zero Offered.
func (o Offered) Commit(result Commit) {
	cn := o.conn
	if cn == nil {
		return
	}
	cn.nc.SetDeadline(time.Now().Add(offerTimeout))
	_, err := cn.nc.Write(result.Append(cn.packet[:0]))
	if err == nil && !o.answered {
		_, err = cn.nc.Read(cn.packet) // the answer to the offer: the outbox is free again
	}
	if err != nil {
		cn.client.fail(cn, err)
		return
	}
	cn.client.putIdle(cn)
}

// putIdle puts a writer's connection back, to be closed if it stays idle.
func (c *Client) putIdle(cn *conn) {
	c.put(cn)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wakeLocked(idleAfter)
}

// wantedCache caches the answers to questions.
type wantedCache struct {
	mu    sync.Mutex
	sizes map[Question][]string // guarded by mu
	until time.Time             // guarded by mu: when all of them expire
}

func (a *wantedCache) get(q Question) (sizes []string, known bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if now := time.Now(); now.After(a.until) {
		a.sizes, a.until = map[Question][]string{}, now.Add(wantedTTL)
	}
	sizes, known = a.sizes[q]
	return sizes, known
}

func (a *wantedCache) set(q Question, sizes []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.sizes[q] = sizes
}

// Wanted returns the sizes of a source that the consumers of this node read, or none if the
// agent does not tell. The result may be half a second old, and must not be modified.
func (c *Client) Wanted(ctx context.Context, cluster wire.ClusterName, source wire.SourceID) []string {
	q := Question{Cluster: cluster, Source: source}
	sizes, known := c.wanted.get(q)
	if !known {
		sizes = c.queryWanted(ctx, q)
		c.wanted.set(q, sizes)
	}
	return sizes
}

func (c *Client) queryWanted(ctx context.Context, q Question) []string {
	ctx, cancel := context.WithTimeout(ctx, offerTimeout)
	defer cancel()
	cn, err := c.take(ctx)
	if err != nil {
		return nil
	}
	var wanted Wanted
	n, _, err := cn.exchange(ctx, q.Append(cn.packet[:0]))
	if err == nil {
		err = wanted.Parse(cn.packet[:n])
	}
	if err != nil {
		c.fail(cn, err)
		return nil
	}
	c.putIdle(cn)
	return wanted.Sizes
}

// outbox is the memory file in which one connection passes values to the agent.
type outbox struct {
	fd  int
	mem []byte // nil while there is no file
}

// fill copies the values to the start of the file, and reports whether it has made a new
// file for them. total is their combined length.
func (o *outbox) fill(values [][]byte, total int) (isNew bool, err error) {
	if isNew = o.mem == nil || len(o.mem) < total; isNew {
		o.close()
		if o.fd, o.mem, err = mapNewFile(uint64(total/HugePage+1) * HugePage); err != nil {
			return false, err
		}
	}
	rest := o.mem
	for _, value := range values {
		rest = rest[copy(rest, value):]
	}
	return isNew, nil
}

func (o *outbox) close() {
	if o.mem != nil {
		Unmap(o.mem)
		closeFile(o.fd)
		o.mem = nil
	}
}
