package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// Default and limit of --parallel. More transfers help on links with high latency, but all
// share the database's connections and disk.
const (
	defaultParallel = 4
	maxParallel     = 64
)

func addParallelFlag(cmd *cobra.Command, n *int) {
	cmd.Flags().IntVar(n, "parallel", defaultParallel, fmt.Sprintf("number of concurrent transfers, 1 to %d", maxParallel))
}

func checkParallel(s *command.Session, n int) error {
	if n < 1 || n > maxParallel {
		return command.Usagef(s.Cmd, "--parallel %d: give 1 to %d", n, maxParallel)
	}
	return nil
}

func addReplicasFlag(cmd *cobra.Command, n *int) {
	cmd.Flags().IntVar(n, "replicas", 0, "in a cluster, wait for at least this many replicas, or with 0 for none (default: half of the members)")
}

// parseReplicas turns the value of --replicas into that of objects.PutOptions.
func parseReplicas(s *command.Session, n *int) error {
	if *n < 0 || *n >= wire.MaxReplicas {
		return command.Usagef(s.Cmd, "--replicas %d: give 0 to %d", *n, wire.MaxReplicas-1)
	}
	if *n == 0 && s.Cmd.Flags().Changed("replicas") {
		*n = objects.MasterOnly
	}
	return nil
}

// TransferResult is the result for one object.
type TransferResult struct {
	Object string `json:"object"` // <framedb-id>/<key>
	File   string `json:"file,omitempty"`
	From   string `json:"from,omitempty"`
	// Size is nil for a deleted object.
	Size *int64 `json:"size,omitempty"`
	// Sum is nil if the object was not read, or is a linked file.
	Sum *objects.Sum `json:"checksum,omitempty"`
	// Skipped is true if an identical copy already existed.
	Skipped bool `json:"skipped,omitempty"`
	// Replaced is true if the destination, a directory, had something else under this name.
	Replaced bool `json:"replaced,omitempty"`
}

// transfer tracks the objects of one command with a single progress bar. The bar counts
// bytes, or objects if the total size is unknown.
type transfer struct {
	s     *command.Session
	verb  string // "written"
	total int64  // bytes; negative when not known
	files int
	start time.Time
	// taken has the results' Object where the destination had something before. It is set before the first transfer.
	taken map[string]bool

	mu      sync.Mutex
	bar     *command.Progress // guarded by mu
	bytes   int64             // guarded by mu: transferred or skipped
	results []TransferResult  // guarded by mu
	errs    []error           // guarded by mu
	// lostAgent is the error of an object that has waited for an agent in vain. Guarded by mu.
	lostAgent error
	untried   int // guarded by mu: the objects that were left out after that
}

func newTransfer(s *command.Session, label, verb string, files int, total int64) *transfer {
	return &transfer{s: s, verb: verb, total: total, files: files, bar: s.Progress(label), start: time.Now(), taken: map[string]bool{}}
}

// noteStored notes the objects that the destination has.
func (t *transfer) noteStored(id wire.FrameDBID, stored map[objects.Key]objects.Info) {
	for key := range stored {
		t.taken[string(id)+"/"+string(key)] = true
	}
}

// count adds n bytes to the progress. A negative n undoes a failed attempt.
func (t *transfer) count(n int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.bytes += n
	t.draw()
}

func (t *transfer) draw() {
	if t.total < 0 && t.files > 1 {
		t.bar.Set(len(t.results)+len(t.errs), t.files, "objects")
		return
	}
	note := command.FormatBytes(int64(float64(t.bytes)/max(time.Since(t.start).Seconds(), 0.001))) + "/s"
	if t.files > 1 {
		note = fmt.Sprintf("%d/%d objects, %s", len(t.results), t.files, note)
	}
	t.bar.SetBytes(t.bytes, t.total, note)
}

// Write counts the bytes of p.
func (t *transfer) Write(p []byte) (int, error) {
	t.count(int64(len(p)))
	return len(p), nil
}

// preview is like io.Copy, for a local file that may save a transfer. Reading a model takes minutes, so
// the bytes count as progress until the copy ends.
func (t *transfer) preview(w io.Writer, file io.Reader) (int64, error) {
	counted := &counter{r: file, t: t}
	defer func() { t.count(-counted.n) }()

	return io.Copy(w, counted)
}

// hasSum reports whether the rest of a local file has this checksum.
func (t *transfer) hasSum(file io.Reader, want objects.Sum) (bool, error) {
	sum := objects.NewSummer()
	_, err := t.preview(sum, file)
	return err == nil && sum.Sum() == want, err
}

// end records the result for one object. With several objects, it prints a failure
// immediately.
func (t *transfer) end(m TransferResult, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil {
		m.Replaced = !m.Skipped && t.taken[m.Object]
		t.results = append(t.results, m)
		t.draw()
		return
	}
	t.errs = append(t.errs, err)
	if isAgentGone(err) {
		t.lostAgent = err
	}
	if t.files > 1 {
		t.bar.Finish()
		t.s.Note("%s: %v", m.Object, err)
	}
}

// each calls f for every item, up to parallel at a time. It stops early only if ctx ends.
func each[T any](ctx context.Context, parallel int, items []T, f func(context.Context, T)) {
	var work errgroup.Group
	work.SetLimit(parallel)
	for _, item := range items {
		if ctx.Err() != nil {
			break
		}
		work.Go(func() error {
			f(ctx, item)
			return nil
		})
	}
	work.Wait()
}

// eachObject is like each, for the objects of a transfer. It starts no further one once the agent is
// gone, because each would wait for it anew.
func eachObject[T any](ctx context.Context, t *transfer, parallel int, items []T, f func(context.Context, T)) {
	each(ctx, parallel, items, func(ctx context.Context, item T) {
		if t.mayTry(1) {
			f(ctx, item)
		}
	})
}

// maxBatch is how many objects one request deletes or moves. A database takes as many in a transaction.
const maxBatch = 200

// batchesOf splits items into runs. joins reports whether an item may be in the batch that begins with first.
func batchesOf[T any](items []T, joins func(first, next T) bool) (batches [][]T) {
	for len(items) > 0 {
		n := 1
		for n < min(len(items), maxBatch) && joins(items[0], items[n]) {
			n++
		}
		batches, items = append(batches, items[:n]), items[n:]
	}
	return batches
}

// eachBatch is like eachObject, for batches of objects.
func eachBatch[T any](ctx context.Context, t *transfer, parallel int, batches [][]T, f func(context.Context, []T)) {
	each(ctx, parallel, batches, func(ctx context.Context, batch []T) {
		if t.mayTry(len(batch)) {
			f(ctx, batch)
		}
	})
}

// mayTry counts n objects as untried if it returns false.
func (t *transfer) mayTry(n int) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.lostAgent != nil {
		t.untried += n
	}
	return t.lostAgent == nil
}

// isAgentGone reports whether a request could not connect. The client has then tried all agents for
// as long as a restart takes.
func isAgentGone(err error) bool {
	_, isRequest := errors.AsType[*url.Error](err)
	op, isNetwork := errors.AsType[*net.OpError](err)
	return isRequest && isNetwork && op.Op == "dial"
}

// finish prints the results, and returns an error unless all objects succeeded.
func (t *transfer) finish(ctx context.Context) error {
	t.bar.Finish()
	var printed error
	if t.s.JSON() {
		printed = t.s.Print(command.NotNil(t.results), nil)
	} else if t.files != 1 || len(t.results) > 0 {
		t.summary()
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case len(t.errs) == 1 && t.files == 1:
		return t.errs[0]
	case t.untried > 0:
		return fmt.Errorf("%d of %s failed, and %d were not tried: %w\nRepeat the command when the agent is running",
			len(t.errs), command.Plural(t.files, "object"), t.untried, t.lostAgent)
	case len(t.errs) > 0:
		return fmt.Errorf("%d of %s failed: %w", len(t.errs), command.Plural(t.files, "object"), t.errs[0])
	}
	return printed
}

func (t *transfer) summary() {
	if t.files == 1 {
		m := t.results[0]
		verb := t.verb
		if m.Skipped {
			verb = "there already"
		} else if m.Replaced {
			verb += "; it has replaced another"
		}
		if m.Size != nil {
			verb = command.FormatBytes(*m.Size) + "  " + verb
		}
		fmt.Fprintf(t.s.Out, "%s  %s\n", m.Object, verb)
		return
	}
	var bytes int64
	skipped, replaced, sized := 0, 0, false
	for _, m := range t.results {
		switch {
		case m.Skipped:
			skipped++
		case m.Size != nil:
			bytes += *m.Size
		}
		if m.Replaced {
			replaced++
		}
		sized = sized || m.Size != nil
	}
	fmt.Fprintf(t.s.Out, "%s %s", command.Plural(len(t.results)-skipped, "object"), t.verb)
	if sized {
		fmt.Fprintf(t.s.Out, ", %s", command.FormatBytes(bytes))
	}
	if skipped > 0 {
		fmt.Fprintf(t.s.Out, "; %d there already", skipped)
	}
	if replaced > 0 {
		fmt.Fprintf(t.s.Out, "; %d replaced", replaced)
	}
	fmt.Fprintln(t.s.Out)
}

// notAFile returns the error for a key that is not a valid file name.
func notAFile(key objects.Key) error {
	return wire.InField("key", wire.Errorf(wire.CodeInvalidArgument, "%q is not a valid file name", key))
}
