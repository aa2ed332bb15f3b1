package groupstore

import (
	"context"
	"strconv"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisinfo"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/resp"
)

// fullThreshold is the fraction of max_memory at which waiting frames are dropped, so that Redis
// keeps accepting writes.
const fullThreshold = 0.9

// relieveBatch bounds the frames that one Relieve drops.
const relieveBatch = 5000

// Relieved reports the frames that Relieve dropped.
type Relieved struct {
	Group  wire.GroupName // empty if the frames were dropped from source histories
	Source wire.SourceID  // the source with the most waiting bytes
	Frames int
}

// Relieve frees memory in a nearly full cluster. It drops some of the oldest frames of the
// group with the most waiting bytes. It does nothing if there is enough memory or no frame
// is waiting.
func (st Store) Relieve(ctx context.Context) (Relieved, error) {
	full := false
	err := st.master.Do(ctx, true, func(cn *redismaster.Conn) error {
		return cn.WithContext(ctx, func() error {
			reply, err := cn.Do("INFO", "memory")
			info, _ := reply.(string)
			used, err1 := strconv.ParseFloat(redisinfo.Field(info, "used_memory"), 64)
			maxMemory, err2 := strconv.ParseFloat(redisinfo.Field(info, "maxmemory"), 64)
			if err == nil && (err1 != nil || err2 != nil) {
				return resp.ErrProtocol
			}
			// Redis does not count the buffers of a stalled replica against its limit either.
			uncounted, _ := strconv.ParseFloat(redisinfo.Field(info, "mem_not_counted_for_evict"), 64)
			full = maxMemory > 0 && used-uncounted >= fullThreshold*maxMemory
			return err
		})
	})
	if err != nil || !full {
		return Relieved{}, err
	}
	reply, err := st.call(ctx, fnRelieve, []string{strconv.Itoa(relieveBatch)})
	answer := redismaster.Strings(reply)
	if err != nil || len(answer) != 3 {
		return Relieved{}, err
	}
	n, _ := strconv.Atoi(answer[2])
	return Relieved{wire.GroupName(answer[0]), wire.SourceID(answer[1]), n}, nil
}
