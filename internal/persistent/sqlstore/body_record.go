package sqlstore

import (
	"context"
	"time"

	"github.com/framedb/framedb/internal/persistent/bodies"
)

// recordTimeout limits how long a committed put waits for another node to write its record.
const recordTimeout = 5 * time.Second

// writeRecord follows the commit of a body. A failure does not fail the put, because the object is
// stored, and the bucket's owner writes missing records.
func (u *upload) writeRecord(ctx context.Context, m *meta) {
	recorder := u.b.bucket.Recorder
	if u.holders != nil {
		recorder = u.holders
	}
	if recorder == nil {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()

	record := Record{isHidden: u.b.tables == hiddenTables, key: u.key, meta: *m, sums: u.sums}
	if err := recorder.WriteRecord(ctx, record.Name(), record.encode()); err != nil {
		u.b.log.Warn("the record of an object will be written later", "bucket", u.b.bucket.ID, "key", u.key, "error", err)
	}
}

func (c catalog) RecordOf(ctx context.Context, listed bodies.Entry) ([]byte, error) {
	record, err := c.recordOf(ctx, listed)
	if err != nil {
		return nil, err
	}
	return record.encode(), nil
}

func (c catalog) recordOf(ctx context.Context, listed bodies.Entry) (Record, error) {
	metas, err := c.b.metasWhere(ctx, "k = ?", []any{[]byte(listed.Key)})
	if err != nil {
		return Record{}, err
	}
	if len(metas) == 0 || metas[0].version != version(listed.Name) || !metas[0].hasBody() {
		return Record{}, notFound(listed.Key)
	}

	body := bodyObject{b: c.b, key: listed.Key, meta: metas[0].meta, end: metas[0].size}
	sums, err := body.loadSums(ctx)
	if err != nil {
		return Record{}, err
	}

	return Record{key: listed.Key, meta: body.meta, sums: sums}, nil
}
