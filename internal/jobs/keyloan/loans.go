package keyloan

import (
	"bufio"
	"context"
	"io"
	"slices"
	"sync"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/caller"
	"github.com/framedb/framedb/internal/persistent/awschain"
	"github.com/framedb/framedb/internal/persistent/s3client"
	"github.com/framedb/framedb/internal/persistent/s3url"
)

// tries limits the attempts of the S3 client. It is low, because jobs wait and repeat.
const tries = 3

// Loans is the agent's side. The zero value has none. It is safe for concurrent use.
type Loans struct {
	mu  sync.Mutex
	all []loan // guarded by mu; the newest is first
}

type loan struct {
	url    s3url.URL
	lender caller.ID
	reader *s3client.Reader
}

// Of returns the readers that the context's programs lend for exactly this URL, or nil.
func (l *Loans) Of(ctx context.Context, url s3url.URL) (readers s3client.Readers) {
	programs, isViewer := caller.AllOf(ctx), caller.Of(ctx) == caller.Viewer

	l.mu.Lock()
	defer l.mu.Unlock()

	for _, lent := range l.all {
		if lent.url == url && (isViewer || slices.Contains(programs, lent.lender)) {
			readers = append(readers, lent.reader)
		}
	}
	return readers
}

// Serve keeps a program's loan until its connection or ctx ends. It reads from in, and closes conn.
func (l *Loans) Serve(ctx context.Context, conn io.WriteCloser, in io.Reader) {
	var reading sync.WaitGroup
	defer reading.Wait()
	defer conn.Close()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	lines := bufio.NewScanner(in)
	offered, err := receive[offer](lines)
	if err != nil {
		return
	}

	b := &borrower{conn: conn, replies: make(chan reply, 1)}
	reading.Go(func() {
		defer cancel()
		b.readReplies(lines)
	})

	url, reader, err := b.open(ctx, offered)
	if err != nil {
		_ = send(conn, request{Refusal: wire.AsError(err)}) // the connection ends anyway
		return
	}
	defer reader.Close()

	l.add(loan{url, offered.Caller, reader})
	defer l.remove(reader)

	if send(conn, request{IsAccepted: true}) == nil {
		<-ctx.Done()
	}
}

func (l *Loans) add(lent loan) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = slices.Insert(l.all, 0, lent)
}

func (l *Loans) remove(reader *s3client.Reader) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = slices.DeleteFunc(l.all, func(lent loan) bool { return lent.reader == reader })
}

// borrower asks one program for keys.
type borrower struct {
	conn io.Writer
	// replies is closed with the connection.
	replies chan reply
	// isAsking is true while a reply is due. A slow one, as after a prompt, serves the next call of keys.
	isAsking bool
}

func (b *borrower) open(ctx context.Context, offered offer) (s3url.URL, *s3client.Reader, error) {
	url, err := s3url.Parse(offered.URL)
	if err != nil {
		return url, nil, err
	}
	url.Server = s3url.ServerOf(offered.Server.Endpoint, offered.Server.Insecure)

	program := s3client.Program{Server: offered.Server, Bucket: url.Bucket}
	if !offered.Anonymous {
		program.Keys = b.keys
	}

	reader, err := program.OpenReader(ctx, url.Prefix, tries)
	return url, reader, err
}

// readReplies also ends at replies for which nobody has asked.
func (b *borrower) readReplies(lines *bufio.Scanner) {
	defer close(b.replies)

	for {
		r, err := receive[reply](lines)
		if err != nil || len(b.replies) > 0 {
			return
		}
		b.replies <- r
	}
}

// keys is a s3client.KeySource.
func (b *borrower) keys(ctx context.Context) (awschain.Keys, error) {
	// A suspended program must not delay the scans of its job again and again.
	if b.isAsking && len(b.replies) == 0 {
		return awschain.Keys{}, errNotRenewed()
	}

	if !b.isAsking {
		b.isAsking = true
		_ = send(b.conn, request{NeedsKeys: true}) // readReplies notices a broken connection
	}

	select {
	case r, isOpen := <-b.replies:
		b.isAsking = false
		if r.Failure != nil {
			return awschain.Keys{}, r.Failure
		}
		if isOpen {
			return r.Keys, nil
		}
	case <-ctx.Done():
	}

	return awschain.Keys{}, errNotRenewed()
}

func errNotRenewed() error {
	return wire.InField("credentials", wire.Errorf(wire.CodeUnavailable,
		"the job's program has not renewed its AWS credentials: check that it runs, and that no login waits for you"))
}
