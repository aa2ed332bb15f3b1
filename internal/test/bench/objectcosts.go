package main

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/wire"
)

// These calls have rows. The call "delete" is not measured.
const (
	callPut       = "put"
	callGet       = "get"
	callRange     = "range"
	callGetInto   = "get_into"
	callGetMany   = "get_many"
	callFirstView = "first view"
	callLaterView = "later view"
	callDelete    = "delete"
)

const (
	// rangeSize is how much the call range reads.
	rangeSize = 64 << 10
	// trainingBatch is how many objects each client asks for in the call get_many.
	trainingBatch = 64
)

// objectLoad is a series of equal calls. It is also the input of python/bench_store.py.
type objectLoad struct {
	Call    string
	Size    int
	Objects int
	Clients int
	Series  uint64 // chooses the keys
	Repeats int    // further passes over the objects
	Compare bool   // makes a read compare all bytes, and not only the length and both ends
}

func (l objectLoad) frame(i int) wire.FrameKey {
	return wire.NewFrameKey(benchSource, l.Series, 0, uint64(i))
}

func (l objectLoad) key(i int) string { return l.frame(i).Data(sizeLabel) }

func (l objectLoad) with(call string) objectLoad {
	l.Call = call
	return l
}

// transfers returns how many objects all clients move in all passes.
func (l objectLoad) transfers() int {
	if l.Call == callGetMany {
		return (1 + l.Repeats) * l.Clients * trainingBatch
	}
	return (1 + l.Repeats) * l.Objects
}

// each shares the objects among the clients.
func (l objectLoad) each(call func(client, i int) error) error {
	var clients errgroup.Group
	for client := range l.Clients {
		clients.Go(func() error {
			for range 1 + l.Repeats {
				for i := client; i < l.Objects; i += l.Clients {
					if err := call(client, i); err != nil {
						return err
					}
				}
			}
			return nil
		})
	}
	return clients.Wait()
}

// objectWay is a client with its servers.
type objectWay struct {
	name    string
	servers []int // process IDs
	// programs are the processes of a Python client. Without them, the client is this process.
	programs []int
	// python says that the client has the calls get_into, get_many and view.
	python bool
	// limit is the least that a program in the same language can pay. It may be nil.
	limit *objectWay
	// prepare allocates what a load needs, and returns the work that is measured.
	prepare func(objectLoad) func() error
}

// standIn returns the call with which the way does the work of the given call.
func (w *objectWay) standIn(call string) string {
	if w.python || call == callPut || call == callRange {
		return call
	}
	return callGet
}

// callCost is the CPU time and the elapsed time of some transfers.
type callCost struct {
	client, servers, elapsed time.Duration
	transfers                int
}

func (c *callCost) add(other callCost) {
	c.client += other.client
	c.servers += other.servers
	c.elapsed += other.elapsed
	c.transfers += other.transfers
}

// These methods return milliseconds for one object.
func (c callCost) cpuMs() float64     { return c.clientMs() + c.serversMs() }
func (c callCost) clientMs() float64  { return 1e3 * c.client.Seconds() / float64(c.transfers) }
func (c callCost) serversMs() float64 { return 1e3 * c.servers.Seconds() / float64(c.transfers) }
func (c callCost) elapsedMs() float64 { return 1e3 * c.elapsed.Seconds() / float64(c.transfers) }

func (w *objectWay) measure(l objectLoad) callCost {
	work := w.prepare(l)
	programs := w.programs
	if len(programs) == 0 {
		programs = []int{os.Getpid()}
		runtime.GC() // no way pays for another's garbage
	}

	servers, client, start := cpuTime(w.servers...), cpuTime(programs...), time.Now()
	check(work())
	elapsed := time.Since(start)

	return callCost{
		client: cpuTime(programs...) - client, servers: cpuTime(w.servers...) - servers,
		elapsed: elapsed, transfers: l.transfers(),
	}
}

// costCase is the rows of one size and one number of clients.
type costCase struct {
	size, clients int
	calls         []string // in the order in which they run
}

const byID = "by ID: "

func (c costCase) subject(call, way string) string {
	size := sizeName(c.size)
	if c.size == segmentSize {
		size = "5 MB"
	}
	return fmt.Sprintf("%s %s, %s", call, size, way)
}

func (c costCase) row(call, way string) string {
	if c.clients == 1 {
		return byID + c.subject(call, way) + ", 1 client"
	}
	return fmt.Sprintf("%s%s, %d clients", byID, c.subject(call, way), c.clients)
}

// goal returns the goal for a row's CPU time. Only one client has goals.
func (c costCase) goal(call, way string) goal {
	if c.clients > 1 {
		return goal{}
	}
	return goal{upper: map[string]float64{
		"get 4 KiB, bucket, Python": 0.45, "get 100 KiB, bucket, Python": 0.6,
		"get 1 MiB, bucket, Python": 0.45, "get 5 MB, bucket, Python": 0.5,
		"get_many 100 KiB, bucket, Python": 0.4, "get_many 1 MiB, bucket, Python": 0.6,
		"put 4 KiB, bucket, Python": 0.7, "put 100 KiB, bucket, Python": 0.9, "put 1 MiB, bucket, Python": 0.75,
		"later view 256 MiB, bucket, Python": 0.06,

		"get 1 MiB, bucket, Go": 0.4, "get 5 MB, bucket, Go": 0.35, "get 256 MiB, bucket, Go": 0.4, "range 5 MB, bucket, Go": 1,
		"put 100 KiB, bucket, Go": 0.9, "put 1 MiB, bucket, Go": 1, "put 5 MB, bucket, Go": 0.7,

		"put 100 KiB, bucket, S3": 0.9, "put 1 MiB, bucket, S3": 1.2,
		"put 4 KiB, bucket, ingestion": 0.15, "put 100 KiB, bucket, ingestion": 0.4,
		"put 100 KiB, three copies, Go": 1.1, "put 5 MB, three copies, Go": 1.4, "get 5 MB, three copies, Go": 0.4,

		"put 1 MiB, instance, Go": 1, "put 5 MB, instance, Go": 1, "get 5 MB, instance, Go": 1.1,
		"put 1 MiB, instance, S3": 1.7, "put 5 MB, instance, S3": 1.7,

		"get 4 KiB, cluster, Python": 2.5, "get 100 KiB, cluster, Python": 1.6, "get 1 MiB, cluster, Python": 1.4,
		"put 100 KiB, cluster, Python": 2, "put 5 MB, cluster, Python": 2,
		"put 100 KiB, cluster, Go": 1.6, "put 1 MiB, cluster, Go": 1.6, "put 5 MB, cluster, Go": 1.1,
		"get 4 KiB, cluster, FrameDB class": 1.5, "get 100 KiB, cluster, FrameDB class": 0.8,
	}[c.subject(call, way)]}
}

// costComparison reports the cost of FrameDB's ways as a multiple of a peer's.
type costComparison struct {
	ours []*objectWay
	peer *objectWay
	// objects is the most that a series has. The default suits puts that are synced.
	objects int
}

// wayCall is one call of one way.
type wayCall struct {
	way  *objectWay
	call string
}

// beside returns the measurements of a row: its own, the peer's, and the limit's if it has one.
func (c costComparison) beside(row wayCall) []wayCall {
	all := []wayCall{row, {c.peer, c.peer.standIn(row.call)}}
	if row.way.limit != nil {
		all = append(all, wayCall{row.way.limit, row.call})
	}
	return all
}

// compareCosts measures the rows that -match selects.
func (b *bench) compareCosts(c costComparison, cases ...costCase) {
	for _, one := range cases {
		var rows []wayCall
		for _, call := range one.calls {
			for _, way := range c.ours {
				if way.standIn(call) == call && !b.skips(one.row(call, way.name)) {
					rows = append(rows, wayCall{way, call})
				}
			}
		}

		measured := b.measureRows(c, one, rows)
		for _, row := range rows {
			b.reportCost(c, one, row, measured)
		}
	}
}

// measureRows returns the costs of each round. The ways take turns within a round.
func (b *bench) measureRows(c costComparison, one costCase, rows []wayCall) map[wayCall][]callCost {
	var ways []*objectWay
	calls := map[*objectWay][]string{}
	for _, row := range rows {
		for _, needed := range c.beside(row) {
			if calls[needed.way] == nil {
				ways = append(ways, needed.way)
			}
			if !slices.Contains(calls[needed.way], needed.call) {
				calls[needed.way] = append(calls[needed.way], needed.call)
			}
		}
	}

	const seriesBytes, seriesObjects = 80_000_000, 192
	load := objectLoad{Size: one.size, Clients: one.clients, Objects: one.clients}
	if !b.small {
		load.Objects = max(min(seriesBytes/one.size, cmp.Or(c.objects, seriesObjects)), one.clients)
	}

	measured := map[wayCall][]callCost{}
	for round := range b.rounds {
		for turn := range ways {
			way := ways[(round+turn)%len(ways)]
			for call, cost := range b.measureTurn(way, load, calls[way]) {
				measured[wayCall{way, call}] = append(measured[wayCall{way, call}], cost)
			}
			check(b.ctx.Err())
		}
	}
	return measured
}

// measureTurn puts new objects, reads them with each of the calls, and deletes them.
func (b *bench) measureTurn(way *objectWay, load objectLoad, calls []string) map[string]callCost {
	// This opens the connections that have closed while other ways ran.
	warmUp := objectLoad{Call: callPut, Size: 1 << 10, Objects: 2 * load.Clients, Clients: load.Clients, Series: b.nextSeries()}
	way.measure(warmUp)

	load.Series = b.nextSeries()
	puts := way.measure(load.with(callPut))
	for slices.Contains(calls, callPut) && puts.elapsed < b.slot && !b.small {
		way.measure(load.with(callDelete))
		load.Series = b.nextSeries()
		puts.add(way.measure(load.with(callPut)))
	}

	costs := map[string]callCost{callPut: puts}
	for _, call := range calls {
		switch call {
		case callPut:
		case callFirstView:
			costs[call] = way.measure(load.with(call))
		default:
			costs[call] = b.measureReads(way, load.with(call))
		}
	}

	way.measure(load.with(callDelete))
	return costs
}

// measureReads compares all bytes in a pass that does not count. Then it reads for at least one slot.
func (b *bench) measureReads(way *objectWay, load objectLoad) callCost {
	comparing := load
	comparing.Compare = true
	way.measure(comparing)

	total := way.measure(load)
	for passes := 1; total.elapsed < b.slot; passes += 1 + load.Repeats {
		load.Repeats = int((b.slot - total.elapsed) * time.Duration(passes) / total.elapsed)
		total.add(way.measure(load))
	}
	return total
}

func (b *bench) nextSeries() uint64 {
	b.series++
	return b.series
}

// ratiosOf divides a figure of each round by that of the peer in the same round.
func ratiosOf(ours, peer []callCost, figure func(callCost) float64) (ratios []float64) {
	for round := range ours {
		ratios = append(ratios, figure(ours[round])/figure(peer[round]))
	}
	return ratios
}

func medianOf(rounds []callCost, figure func(callCost) float64) float64 {
	var values []float64
	for _, cost := range rounds {
		values = append(values, figure(cost))
	}
	return median(values)
}

func (b *bench) reportCost(c costComparison, one costCase, row wayCall, measured map[wayCall][]callCost) {
	beside := c.beside(row)
	peer := measured[beside[1]]

	var limits []string
	for _, limit := range beside[2:] {
		limits = append(limits, fmt.Sprintf("limit %.2f ×", median(ratiosOf(measured[limit], peer, callCost.cpuMs))))
	}
	b.reportAgainst(one.row(row.call, row.way.name), one.goal(row.call, row.way.name), measured[row], c.peer.name, peer, limits...)
}

// reportAgainst adds a row with the CPU time and the elapsed time of the rounds, as multiples of the peer's.
func (b *bench) reportAgainst(name string, g goal, ours []callCost, peerName string, peer []callCost, notes ...string) {
	details := append([]string{fmt.Sprintf("elapsed time %.2f ×", median(ratiosOf(ours, peer, callCost.elapsedMs)))}, notes...)

	split := func(rounds []callCost) string {
		return fmt.Sprintf("%.3f + %.3f ms", medianOf(rounds, callCost.clientMs), medianOf(rounds, callCost.serversMs))
	}
	details = append(details, "client + servers: "+split(ours), peerName+": "+split(peer))

	cpu := ratiosOf(ours, peer, callCost.cpuMs)
	unit := fmt.Sprintf("× CPU time (%.2f-%.2f)", slices.Min(cpu), slices.Max(cpu))
	b.report(name, median(cpu), unit, g, strings.Join(details, "; "))
}
