package state

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"strings"

	memdb "github.com/hashicorp/go-memdb"

	"github.com/framedb/framedb/client/wire"
)

// Internal tables. Unlike wire.Tables, they produce no events.
const (
	tableCameras   = "cameras"
	tableCounters  = "counters"
	tableFeatures  = "features" // one row, see features
	tableGroups    = "groups"
	tableHandovers = "handovers"
	tableLeftovers = "leftovers"
	tableLoads     = "loads"
	tableMappings  = "mapping trees" // one row, see mappings
	tableRequests  = "requests"
	tableSecrets   = "secrets"

	tableRecordedStages = "recorded_stages"
	tableCopies         = "copies"
	tableTokens         = "tokens"
)

// Indexes. The primary key is appended where needed to make each index unique, so that all
// keys are built here with their exact size.
const (
	byID      = "id"
	byTag     = "tag"     // clusters, loads, nodes
	byCluster = "cluster" // instances, handovers
	byOwner   = "owner"   // clusters, persistent
	byPlace   = "place"   // clusters across nodes
	byIndex   = "index"   // requests, oldest first
)

// counter is a named number that is updated transactionally: the applied index, the last
// index of a table, or a size.
type counter struct {
	Name string
	N    uint64
}

const (
	countApplied  = "applied"
	countSources  = "sources"
	countMappings = "mappings"
	countRequests = "requests"
	// countRequestBytes is the total size of the remembered results.
	countRequestBytes = "requests/bytes"
)

func countTable(t wire.Table) string { return "table/" + string(t) }

// load counts the mappings of a cluster. It is derived, so snapshots omit it. It has its
// own table so that a new mapping does not count as a change of the cluster.
type load struct {
	Cluster  wire.ClusterName
	NodeTag  wire.NodeTag
	Mappings int
	// Closed clusters are being removed and take no sources.
	Closed bool
}

func newDB() *memdb.MemDB {
	db, err := memdb.NewMemDB(schema())
	if err != nil {
		panic(err) // the schema is wrong: every test fails
	}
	txn := db.Txn(true)
	must(txn.Insert(tableMappings, newMappings()))
	txn.Commit()
	return db
}

func schema() *memdb.DBSchema {
	return &memdb.DBSchema{Tables: map[string]*memdb.TableSchema{
		string(wire.TableNodes): table(wire.TableNodes,
			index(byID, singleIndex[wire.Node](func(n *wire.Node) []byte { return key(string(n.Name)) })),
			index(byTag, multiIndex[wire.Node](nodeTagKeys))),
		string(wire.TableClusters): table(wire.TableClusters,
			index(byID, singleIndex[wire.Cluster](func(c *wire.Cluster) []byte { return key(string(c.Name)) })),
			index(byTag, singleIndex[wire.Cluster](func(c *wire.Cluster) []byte { return key(string(c.NodeTag), string(c.Name)) })),
			index(byOwner, singleIndex[wire.Cluster](func(c *wire.Cluster) []byte { return ownerKey(c.Status.Owner, string(c.Name)) })),
			index(byPlace, multiIndex[wire.Cluster](placementKeys))),
		string(wire.TableInstances): table(wire.TableInstances,
			index(byID, singleIndex[wire.Instance](func(i *wire.Instance) []byte { return key(string(i.ID)) })),
			index(byCluster, singleIndex[wire.Instance](instanceClusterKey))),
		string(wire.TablePersistent): table(wire.TablePersistent,
			index(byID, singleIndex[wire.PersistentInstance](func(p *wire.PersistentInstance) []byte { return key(string(p.ID)) })),
			index(byOwner, singleIndex[wire.PersistentInstance](func(p *wire.PersistentInstance) []byte { return ownerKey(p.Status.Owner, string(p.ID)) }))),
		string(wire.TableIngestions): table(wire.TableIngestions,
			index(byID, singleIndex[wire.Ingestion](func(i *wire.Ingestion) []byte { return key(string(i.Source)) }))),
		tableMappings: table(tableMappings,
			index(byID, singleIndex[mappings](func(*mappings) []byte { return key(tableMappings) }))),
		tableCounters: table(tableCounters,
			index(byID, singleIndex[counter](func(c *counter) []byte { return key(c.Name) }))),
		tableFeatures: table(tableFeatures,
			index(byID, singleIndex[features](func(*features) []byte { return key(tableFeatures) }))),
		tableGroups: table(tableGroups,
			index(byID, singleIndex[Group](func(g *Group) []byte { return key(string(g.Name)) }))),
		tableHandovers: table(tableHandovers,
			index(byID, singleIndex[Handover](handoverKey)),
			index(byCluster, singleIndex[Handover](handoverClusterKey))),
		tableRecordedStages: table(tableRecordedStages,
			index(byID, singleIndex[wire.RecordedStage](func(r *wire.RecordedStage) []byte { return key(string(r.Stage)) }))),
		tableLeftovers: table(tableLeftovers,
			index(byID, singleIndex[Leftover](leftoverKey))),
		tableLoads: table(tableLoads,
			index(byID, singleIndex[load](func(l *load) []byte { return key(string(l.Cluster)) })),
			index(byTag, singleIndex[load](loadTagKey))),
		tableCopies: table(tableCopies,
			index(byID, singleIndex[Copies](func(c *Copies) []byte { return key(string(c.ID)) }))),
		tableTokens: table(tableTokens,
			index(byID, singleIndex[wire.TokenWithValue](func(t *wire.TokenWithValue) []byte { return key(string(t.Name)) }))),
		tableSecrets: table(tableSecrets,
			index(byID, singleIndex[Secret](func(s *Secret) []byte { return key(string(s.ID)) }))),
		tableCameras: table(tableCameras,
			index(byID, singleIndex[camera](func(c *camera) []byte { return key(string(c.Source)) }))),
		tableRequests: table(tableRequests,
			index(byID, singleIndex[request](func(r *request) []byte { return key(string(r.ID)) })),
			index(byIndex, singleIndex[request](func(r *request) []byte {
				return binary.BigEndian.AppendUint64(make([]byte, 0, 8), r.Result.Index)
			}))),
	}}
}

func table[N ~string](name N, indexes ...*memdb.IndexSchema) *memdb.TableSchema {
	t := &memdb.TableSchema{Name: string(name), Indexes: map[string]*memdb.IndexSchema{}}
	for _, i := range indexes {
		t.Indexes[i.Name] = i
	}
	return t
}

func index(name string, indexer memdb.Indexer) *memdb.IndexSchema {
	return &memdb.IndexSchema{Name: name, Unique: true, AllowMissing: name != byID, Indexer: indexer}
}

// ownerKey returns nil for an item without an owner, which omits it from the index.
func ownerKey(owner wire.NodeName, name string) []byte {
	if owner == "" {
		return nil
	}
	return key(string(owner), name)
}

func placementKeys(c *wire.Cluster) (keys [][]byte) {
	for _, node := range slices.Compact(slices.Sorted(slices.Values(c.Placement))) {
		keys = append(keys, key(string(node), string(c.Name)))
	}
	return keys
}

func leftoverKey(l *Leftover) []byte {
	if l.Storage != "" {
		return key(string(l.Node), "", string(l.Storage))
	}
	return key(string(l.Node), string(l.Cluster))
}

// loadTagKey sorts the clusters of a tag by number of mappings, then by name. It omits
// clusters that are being removed.
func loadTagKey(l *load) []byte {
	if l.Closed {
		return nil
	}
	k := make([]byte, 0, len(l.NodeTag)+len(l.Cluster)+6)
	k = appendPart(k, string(l.NodeTag))
	k = binary.BigEndian.AppendUint32(k, uint32(l.Mappings))
	return appendPart(k, string(l.Cluster))
}

// instanceClusterKey sorts the members of a cluster by ordinal.
func instanceClusterKey(i *wire.Instance) []byte {
	_, ordinal, ok := i.ID.SplitMember()
	if !ok || ordinal > math.MaxUint32 {
		ordinal = math.MaxUint32
	}
	k := make([]byte, 0, len(i.Cluster)+len(i.ID)+6)
	k = appendPart(k, string(i.Cluster))
	k = binary.BigEndian.AppendUint32(k, uint32(ordinal))
	return appendPart(k, string(i.ID))
}

func nodeTagKeys(n *wire.Node) [][]byte {
	keys := make([][]byte, 0, len(n.Tags)+1)
	for _, t := range n.Tags {
		keys = append(keys, key(string(t), string(n.Name)))
	}
	if n.Label != "" {
		keys = append(keys, key(string(n.Label), string(n.Name)))
	}
	return keys
}

// key joins parts and terminates each with a zero byte, which no valid name contains. A
// key of leading parts is therefore a prefix that matches whole names only.
func key(parts ...string) []byte {
	n := len(parts)
	for _, p := range parts {
		n += len(p)
	}
	k := make([]byte, 0, n)
	for _, p := range parts {
		k = appendPart(k, p)
	}
	return k
}

func appendPart(k []byte, part string) []byte {
	return append(append(k, part...), 0)
}

// errNoSuchKey says that no row can have the key that was asked for.
var errNoSuchKey = errors.New("no row can have this key")

// keyFromArgs builds a key from query arguments, which may be invalid names.
func keyFromArgs(args []any) ([]byte, error) {
	parts := make([]string, len(args))
	for i, a := range args {
		parts[i] = a.(string)
		if strings.IndexByte(parts[i], 0) >= 0 {
			return nil, errNoSuchKey
		}
	}
	return key(parts...), nil
}

// singleIndex is an index with one key per row. A nil key omits the row.
type singleIndex[T any] func(*T) []byte

func (f singleIndex[T]) FromObject(row any) (bool, []byte, error) {
	k := f(row.(*T))
	return k != nil, k, nil
}

func (f singleIndex[T]) FromArgs(args ...any) ([]byte, error) { return keyFromArgs(args) }

// multiIndex is an index with any number of keys per row.
type multiIndex[T any] func(*T) [][]byte

func (f multiIndex[T]) FromObject(row any) (bool, [][]byte, error) {
	k := f(row.(*T))
	return len(k) > 0, k, nil
}

func (f multiIndex[T]) FromArgs(args ...any) ([]byte, error) { return keyFromArgs(args) }
