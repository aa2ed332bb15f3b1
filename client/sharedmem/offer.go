package sharedmem

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// offerWithin bounds each wait of a writer for the agent, so that a frozen agent
// does not stop a camera.
const offerWithin = 100 * time.Millisecond

// Offered is an offer that waits for the result of the write to Redis.
type Offered struct{ conn *conn }

// Offer hands the agent values that the caller is about to store under keys on this
// master. It does not wait for the agent, which copies them while the caller writes
// to Redis. Call Commit afterwards, whether or not the write succeeded.
//
// Errors: ErrTooLarge (more than MaxKeys or MaxOffered), ErrUnavailable, ctx.Err().
func (c *Client) Offer(ctx context.Context, cluster wire.ClusterName, master wire.Endpoint, keys []string, values [][]byte) (Offered, error) {
	offer, total := Offer{Cluster: cluster, Master: master}, 0
	for i, key := range keys {
		offer.Values = append(offer.Values, Value{Key: key, Length: uint32(len(values[i]))})
		total += len(values[i])
	}
	if len(keys) > MaxKeys || total > MaxOffered {
		return Offered{}, wire.Errorf(wire.CodeTooLarge, "%d values of %d bytes: an offer has at most %d values and %d bytes", len(keys), total, MaxKeys, MaxOffered)
	}
	ctx, cancel := context.WithTimeout(ctx, offerWithin)
	defer cancel()
	cn, err := c.take(ctx)
	if err != nil {
		return Offered{}, err
	}
	if err = cn.outbox.fill(values, total); err == nil {
		offer.Sent = Now()
		cn.nc.SetDeadline(time.Now().Add(offerWithin))
		_, _, err = cn.nc.WriteMsgUnix(offer.Append(cn.packet[:0]), rights(cn.outbox.fd), nil)
	}
	if err != nil {
		c.fail(cn, err)
		return Offered{}, unavailable(err)
	}
	return Offered{cn}, nil
}

// Commit tells the agent the result of the write. If that fails, readers get the
// values from Redis. It does nothing on the zero Offered.
func (o Offered) Commit(result Commit) {
	cn := o.conn
	if cn == nil {
		return
	}
	result.Formatted = result.Formatted && cn.version >= versionFormats
	cn.nc.SetDeadline(time.Now().Add(offerWithin))
	_, err := cn.nc.Write(result.Append(cn.packet[:0]))
	if err == nil {
		_, err = cn.nc.Read(cn.packet) // the answer to the offer: the outbox is free again
	}
	c := cn.client
	if err != nil {
		c.fail(cn, err)
		return
	}
	c.put(cn)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wakeLocked(idleAfter)
}

// outbox is the memory file in which one connection passes values to the agent.
type outbox struct {
	fd  int
	mem []byte // nil while there is no file
}

// fill copies the values to the start of the file. total is their combined length.
func (o *outbox) fill(values [][]byte, total int) (err error) {
	if o.mem == nil || len(o.mem) < total {
		o.close()
		if o.fd, o.mem, err = mapNewFile(uint64(total/HugePage+1) * HugePage); err != nil {
			return err
		}
	}
	rest := o.mem
	for _, value := range values {
		rest = rest[copy(rest, value):]
	}
	return nil
}

func (o *outbox) close() {
	if o.mem != nil {
		Unmap(o.mem)
		closeFile(o.fd)
		o.mem = nil
	}
}
