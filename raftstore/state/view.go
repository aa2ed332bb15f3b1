package state

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"sync"

	memdb "github.com/hashicorp/go-memdb"

	"github.com/framedb/framedb/client/wire"
)

// maxWatches limits the individual watches of a view. Beyond it, any command wakes the
// view.
const maxWatches = 256

// View is the read-only state at one index. Rows are shared and must not be modified.
// Views are cheap, so take a new one for each read. A View is safe for concurrent use.
type View struct {
	txn      *memdb.Txn
	writable *mappings // the writable clone in a transaction; nil otherwise
	// replaced is closed when Restore replaces the tables.
	replaced <-chan struct{}

	mu            sync.Mutex
	watches       []<-chan struct{} // guarded by mu
	coarse        bool              // guarded by mu: watches is one channel, for any command
	inlineWatches [4]<-chan struct{}
}

func newView(txn *memdb.Txn, replaced <-chan struct{}) *View {
	v := &View{txn: txn, replaced: replaced}
	v.watches = v.inlineWatches[:0]
	return v
}

// watch registers a channel that closes when the result of a query changes.
func (v *View) watch(ch <-chan struct{}) {
	if v.replaced == nil {
		return // write transactions are never watched
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case v.coarse:
	case len(v.watches) < maxWatches:
		v.watches = append(v.watches, ch)
	default:
		applied, _, _ := v.txn.FirstWatch(tableCounters, byID, countApplied)
		v.watches, v.coarse = append(v.watches[:0:0], applied), true
	}
}

// Changed blocks until the result of an earlier query on this view may have changed, or a
// snapshot is restored. It returns ctx's error if ctx ends first. A query that names a row
// or a cluster watches only that; others watch the whole table. Spurious wakeups are
// possible. Without any query, only Restore wakes it.
func (v *View) Changed(ctx context.Context) error {
	set := memdb.NewWatchSet()
	set.Add(v.replaced)
	v.mu.Lock()
	for _, ch := range v.watches {
		set.Add(ch)
	}
	v.mu.Unlock()
	return set.WatchCtx(ctx)
}

// Index is the last log index that the view contains.
func (v *View) Index() uint64 { return v.peekCounter(countApplied) }

// WatchIndex makes Changed return after the next command, even if that command is refused
// or changes nothing.
func (v *View) WatchIndex() {
	applied, _, err := v.txn.FirstWatch(tableCounters, byID, countApplied)
	must(err)
	v.watch(applied)
}

// TableIndex is the last index that changed the table.
func (v *View) TableIndex(t wire.Table) uint64 {
	c, ok := findOne[counter](v, tableCounters, byID, countTable(t))
	if !ok {
		return 0
	}
	return c.N
}

// peekCounter reads a counter without watching it.
func (v *View) peekCounter(name string) uint64 {
	row, err := v.txn.First(tableCounters, byID, name)
	if must(err); row == nil {
		return 0
	}
	return row.(*counter).N
}

// Cluster returns the cluster of that name.
func (v *View) Cluster(name wire.ClusterName) (*wire.Cluster, bool) {
	return findOne[wire.Cluster](v, string(wire.TableClusters), byID, string(name))
}

// Clusters returns all clusters by name.
func (v *View) Clusters() []*wire.Cluster {
	return findAll[wire.Cluster](v, string(wire.TableClusters), byID)
}

// ClustersOnTag returns the clusters on a node tag, sorted by name. It includes clusters
// that are being removed.
func (v *View) ClustersOnTag(tag wire.NodeTag) []*wire.Cluster {
	return findAll[wire.Cluster](v, string(wire.TableClusters), byTag, string(tag))
}

// ClustersOwnedBy returns the clusters that a node owns, by name.
func (v *View) ClustersOwnedBy(n wire.NodeName) []*wire.Cluster {
	return findAll[wire.Cluster](v, string(wire.TableClusters), byOwner, string(n))
}

// ClustersPlacedOn returns the clusters across nodes that have a member on a node, by name.
func (v *View) ClustersPlacedOn(n wire.NodeName) []*wire.Cluster {
	return findAll[wire.Cluster](v, string(wire.TableClusters), byPlace, string(n))
}

// LeftoversOn returns the leftovers of items that a node used to own.
func (v *View) LeftoversOn(n wire.NodeName) []*Leftover {
	return findAll[Leftover](v, tableLeftovers, byID, string(n))
}

// LeastLoaded returns the cluster with the fewest mappings on a node tag; the first name
// wins a tie. It skips clusters that are being removed, and returns one with a draining
// owner only if there is no other.
func (v *View) LeastLoaded(tag wire.NodeTag) (*wire.Cluster, bool) {
	return v.LeastLoadedBut(tag, "")
}

// LeastLoadedBut is like LeastLoaded, but excludes one cluster.
func (v *View) LeastLoadedBut(tag wire.NodeTag, except wire.ClusterName) (best *wire.Cluster, ok bool) {
	for l := range rows[load](v, tableLoads, byTag, string(tag)) {
		if l.Cluster == except {
			continue
		}
		c, _ := v.Cluster(l.Cluster)
		if owner, known := v.Node(c.Status.Owner); !known || !owner.Draining {
			return c, true
		}
		if best == nil {
			best = c
		}
	}
	return best, best != nil
}

// MostLoaded returns the cluster with the most mappings on a node tag; the last name wins
// a tie. It skips clusters that are being removed.
func (v *View) MostLoaded(tag wire.NodeTag) (*wire.Cluster, bool) {
	it, err := v.txn.GetReverse(tableLoads, byTag, string(tag))
	if errors.Is(err, errNoSuchKey) {
		return nil, false
	}
	must(err)
	v.watch(it.WatchCh())
	row := it.Next()
	if row == nil {
		return nil, false
	}
	return v.Cluster(row.(*load).Cluster)
}

// Instance returns the member of an in-memory cluster that has the ID.
func (v *View) Instance(id wire.FrameDBID) (*wire.Instance, bool) {
	return findOne[wire.Instance](v, string(wire.TableInstances), byID, string(id))
}

// Instances returns all members of all clusters by ID.
func (v *View) Instances() []*wire.Instance {
	return findAll[wire.Instance](v, string(wire.TableInstances), byID)
}

// InstancesOf returns the members of one cluster by ordinal.
func (v *View) InstancesOf(c wire.ClusterName) []*wire.Instance {
	return findAll[wire.Instance](v, string(wire.TableInstances), byCluster, string(c))
}

// Persistent returns the persistent instance that has the ID.
func (v *View) Persistent(id wire.FrameDBID) (*wire.PersistentInstance, bool) {
	return findOne[wire.PersistentInstance](v, string(wire.TablePersistent), byID, string(id))
}

// PersistentInstances returns all persistent instances by ID.
func (v *View) PersistentInstances() []*wire.PersistentInstance {
	return findAll[wire.PersistentInstance](v, string(wire.TablePersistent), byID)
}

// StorageOwnedBy returns the persistent instances that a node owns, by ID.
func (v *View) StorageOwnedBy(n wire.NodeName) []*wire.PersistentInstance {
	return findAll[wire.PersistentInstance](v, string(wire.TablePersistent), byOwner, string(n))
}

// Secret returns the password of a persistent instance, and watches it.
func (v *View) Secret(id wire.FrameDBID) (*Secret, bool) {
	return findOne[Secret](v, tableSecrets, byID, string(id))
}

// Ingestion returns the ingestion settings of a source, if it has any.
func (v *View) Ingestion(s wire.SourceID) (*wire.Ingestion, bool) {
	return findOne[wire.Ingestion](v, string(wire.TableIngestions), byID, string(s))
}

// Camera returns the address of a source's camera, including its secrets.
func (v *View) Camera(s wire.SourceID) (wire.CameraAddress, bool) {
	row, found := findOne[camera](v, tableCameras, byID, string(s))
	if !found {
		return wire.CameraAddress{}, false
	}
	return row.Address, true
}

// RecordAddress returns the address of the stream that is recorded instead of a camera's decoded
// one, including its secrets.
func (v *View) RecordAddress(s wire.SourceID) (wire.CameraAddress, bool) {
	row, found := findOne[camera](v, tableCameras, byID, string(s))
	if !found {
		return wire.CameraAddress{}, false
	}
	return row.Record, row.Record != wire.CameraAddress{}
}

// Ingestions returns all ingestion settings, sorted by source.
func (v *View) Ingestions() []*wire.Ingestion {
	return findAll[wire.Ingestion](v, string(wire.TableIngestions), byID)
}

// mappings returns the view's mapping table.
func (v *View) mappings() *mappings {
	if v.writable != nil {
		return v.writable
	}
	row, err := v.txn.First(tableMappings, byID, tableMappings)
	must(err)
	return row.(*mappings)
}

func (v *View) watchMappings(all *mappings, s wire.SourceID) {
	if v.replaced != nil {
		v.watch(all.watch(s))
	}
}

// Mapping returns the mapping of a source on a node tag.
func (v *View) Mapping(s wire.SourceID, t wire.NodeTag) (*wire.Mapping, bool) {
	all := v.mappings()
	v.watchMappings(all, s)
	return all.get(s, t)
}

// Mappings returns all mappings by source, then tag. There may be a million:
// prefer SourcesAfter, or a query that names a source or a cluster.
func (v *View) Mappings() []*wire.Mapping {
	v.TableIndex(wire.TableMappings)
	return slices.Collect(v.mappings().from(""))
}

// MappingsOf returns the mappings of one source by tag.
func (v *View) MappingsOf(s wire.SourceID) []*wire.Mapping {
	all := v.mappings()
	v.watchMappings(all, s)
	return slices.Collect(all.of(s))
}

// MappingsTo returns the mappings that lead to one cluster, by source.
func (v *View) MappingsTo(c wire.ClusterName) []*wire.Mapping {
	v.CountMappingsTo(c) // watches the load, which every mapping change writes
	return slices.Collect(v.mappings().to(c))
}

// MappingsOnTag returns the mappings on one node tag, by cluster, then source.
func (v *View) MappingsOnTag(t wire.NodeTag) []*wire.Mapping {
	var all []*wire.Mapping
	for _, c := range v.ClustersOnTag(t) {
		all = append(all, v.MappingsTo(c.Name)...)
	}
	return all
}

// SourcesAfter returns, in order, up to limit mapped sources that start with prefix and
// are greater than after. It watches all mappings.
func (v *View) SourcesAfter(prefix string, after wire.SourceID, limit int) []wire.SourceID {
	v.TableIndex(wire.TableMappings)
	var found []wire.SourceID
	last := after
	for row := range v.mappings().from(max(wire.SourceID(prefix), after)) {
		if len(found) == limit || !strings.HasPrefix(string(row.Source), prefix) {
			break
		}
		if row.Source != last {
			found, last = append(found, row.Source), row.Source
		}
	}
	return found
}

// SourcesChanged returns the sources whose mappings changed after an index, sorted. It
// returns false if that is too long ago to tell. It watches all mappings.
func (v *View) SourcesChanged(after uint64) (sources []wire.SourceID, known bool) {
	v.TableIndex(wire.TableMappings)
	all := v.mappings()
	if after < all.floor {
		return nil, false
	}
	for _, c := range slices.Backward(all.recent) {
		if c.index <= after {
			break
		}
		sources = append(sources, c.source)
	}
	slices.Sort(sources)
	return slices.Compact(sources), true
}

// CountMappingsTo counts the mappings that lead to a cluster.
func (v *View) CountMappingsTo(c wire.ClusterName) int {
	l, ok := findOne[load](v, tableLoads, byID, string(c))
	if !ok {
		return 0
	}
	return l.Mappings
}

// CountMappings counts all mappings.
func (v *View) CountMappings() int { return v.count(countMappings) }

// CountSources counts the sources that have a mapping.
func (v *View) CountSources() int { return v.count(countSources) }

func (v *View) count(name string) int {
	c, ok := findOne[counter](v, tableCounters, byID, name)
	if !ok {
		return 0
	}
	return int(c.N)
}

// Node returns the registration of that name.
func (v *View) Node(name wire.NodeName) (*wire.Node, bool) {
	return findOne[wire.Node](v, string(wire.TableNodes), byID, string(name))
}

// Nodes returns all registrations by name.
func (v *View) Nodes() []*wire.Node {
	return findAll[wire.Node](v, string(wire.TableNodes), byID)
}

// NodesWithTag returns the nodes that carry a tag, configured or as a label,
// by name.
func (v *View) NodesWithTag(t wire.NodeTag) []*wire.Node {
	return findAll[wire.Node](v, string(wire.TableNodes), byTag, string(t))
}

// findOne finds the row with exactly this key, and watches it.
func findOne[T any](v *View, table, index string, key ...any) (*T, bool) {
	ch, row, err := v.txn.FirstWatch(table, index, key...)
	if errors.Is(err, errNoSuchKey) {
		return nil, false
	}
	must(err)
	v.watch(ch)
	if row == nil {
		return nil, false
	}
	return row.(*T), true
}

// rows yields the rows whose key begins with these parts, in order, and
// watches them all. Do not write to the table meanwhile.
func rows[T any](v *View, table, index string, prefix ...any) iter.Seq[*T] {
	return func(yield func(*T) bool) {
		it, err := v.txn.Get(table, index, prefix...)
		if errors.Is(err, errNoSuchKey) {
			return
		}
		must(err)
		v.watch(it.WatchCh())
		for row := it.Next(); row != nil; row = it.Next() {
			if !yield(row.(*T)) {
				return
			}
		}
	}
}

func findAll[T any](v *View, table, index string, prefix ...any) []*T {
	var all []*T
	for row := range rows[T](v, table, index, prefix...) {
		all = append(all, row)
	}
	return all
}

// must panics on an error that only a wrong schema can cause.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
