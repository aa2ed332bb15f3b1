package sqlstore

import (
	"context"
	"encoding/json"
	"strconv"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlconn"
)

// Limits holds a server's size limits and the sizes derived from them, in bytes.
type Limits struct {
	// Engine is what the server calls itself, such as "5.7.25-TiDB-v8.5.0".
	Engine string
	// Packet is max_allowed_packet; Entry and Txn are TiDB's bounds of one row
	// and of one transaction, 0 where there are none.
	Packet, Entry, Txn int64

	// Row is the size of the largest object that is stored as one row of data_table.
	Row int
	// Chunk is the size of a part of a larger object. Batch is the total size of the parts in
	// one transaction.
	Chunk, Batch int

	onTiKV bool // false for TiDB's embedded store
}

// Limits of the layout. rowSpare leaves room for a row's other columns and its encoding.
const (
	maxRow   = 6<<20 - rowSpare
	maxChunk = 252 << 10 // go-sql-driver makes a new buffer for each row that has more than 256 KiB
	maxBatch = 8 << 20
	rowSpare = 4 << 10

	minPacket = 64 << 10 // a smaller packet cannot hold a part of useful size

	maxList = 200 // keys per statement; this many fit into minPacket
)

// derive computes Row, Chunk and Batch. TiDB's defaults are 6 MiB per row, 100 MiB per
// transaction and 64 MiB per packet. The row limit applies to other servers too, so the
// layout does not depend on the engine.
func (l *Limits) derive() {
	row := int64(maxRow)
	// A row is read in one packet, and a large parameter is sent in its own packets. A quarter
	// of a packet is safe for both.
	chunk := min(maxChunk, l.Packet/4)
	row = min(row, l.Packet/2)
	if l.Entry > 0 {
		row = min(row, l.Entry-rowSpare)
		chunk = min(chunk, l.Entry-rowSpare)
	}
	batch := int64(maxBatch)
	if l.Txn > 0 {
		row = min(row, l.Txn/2)
		chunk = min(chunk, l.Txn/4)
		batch = min(batch, l.Txn/2)
	}
	l.Row, l.Chunk = int(row), int(chunk)
	l.Batch = int(max(batch/chunk, 1) * chunk)
}

// tidbConfig is the part of TiDB's variable tidb_config that bounds sizes.
type tidbConfig struct {
	Store       string `json:"store"`
	Performance struct {
		Entry int64 `json:"txn-entry-size-limit"`
		Txn   int64 `json:"txn-total-size-limit"`
	} `json:"performance"`
}

const limitsQuery = "SHOW VARIABLES WHERE Variable_name IN" +
	" ('version', 'max_allowed_packet', 'tidb_config', 'tidb_txn_entry_size_limit')"

func (b *Backend) readLimits(ctx context.Context) (Limits, error) {
	if b.embedded != nil {
		return embeddedLimits(), nil
	}

	vars, err := sqlconn.Show(ctx, b.db, limitsQuery)
	if err != nil {
		return Limits{}, err
	}
	return limitsOf(vars)
}

func limitsOf(vars map[string]string) (Limits, error) {
	l := Limits{Engine: vars["version"]}
	l.Packet, _ = strconv.ParseInt(vars["max_allowed_packet"], 10, 64)
	if text, ok := vars["tidb_config"]; ok {
		var cfg tidbConfig
		if json.Unmarshal([]byte(text), &cfg) == nil {
			l.Entry, l.Txn, l.onTiKV = cfg.Performance.Entry, cfg.Performance.Txn, cfg.Store == "tikv"
		}
	}
	if n, err := strconv.ParseInt(vars["tidb_txn_entry_size_limit"], 10, 64); err == nil && n > 0 {
		l.Entry = n // 0 means that the limit in tidb_config applies
	}
	if l.Packet < minPacket || l.Entry > 0 && l.Entry < minPacket || l.Txn > 0 && l.Txn < minPacket {
		return l, wire.Errorf(wire.CodeConflict,
			"the server's limits are too low for objects: packet %d, row %d, transaction %d, at least %d is needed", l.Packet, l.Entry, l.Txn, minPacket)
	}
	l.derive()
	return l, nil
}
