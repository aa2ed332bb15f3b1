package keyloan

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/caller"
	"github.com/framedb/framedb/internal/lib/personal"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/lib/upgrade"
	"github.com/framedb/framedb/internal/persistent/awschain"
	"github.com/framedb/framedb/internal/persistent/s3url"
)

const (
	// redialInterval is how soon an agent that has started again gets the loan back.
	redialInterval = 250 * time.Millisecond
	// refusalPause follows a refusal of that loan, because each offer runs the chain and costs a request.
	refusalPause = 5 * time.Second
)

// Lender is the program's side.
type Lender struct {
	// URL has its server.
	URL s3url.URL

	socket string
	offer  offer
	// unusable says why this process has no server, so that it can only read results.
	unusable error
}

// NewLender finds the server that this process would use for a URL. socket is that of the personal agent.
// The loan will serve the caller of ctx.
//
// Errors: those of s3url.Parse; those of awschain.FindServer, unless the URL names its server.
func NewLender(ctx context.Context, socket, text string, isAnonymous bool) (*Lender, error) {
	url, err := s3url.Parse(text)
	if err != nil {
		return nil, err
	}
	server, err := awschain.FindServer(ctx)
	if err != nil && url.Server == "" {
		cause := *wire.AsError(err)
		cause.Message += fmt.Sprintf(". To read results without it, name their endpoint, as in s3://%s@s3.amazonaws.com/%s", url.Bucket, url.Prefix)
		return nil, &cause
	}

	if url.Server == "" {
		url.Server = s3url.ServerOf(server.Endpoint, server.Insecure)
	}
	offered := offer{Caller: caller.Of(ctx), URL: url.String(), Server: server, Anonymous: isAnonymous}
	return &Lender{URL: url, socket: socket, offer: offered, unusable: err}, nil
}

// Lend returns once the agent has listed the URL with the credentials of this process. The loan lasts until end is
// called, also over restarts of the agent. ctx limits only its beginning.
//
// Errors: those of awschain.Retrieve and s3client.Program.OpenReader; ErrConflict; ErrUnavailable; ctx's.
func (l *Lender) Lend(ctx context.Context) (end func(), err error) {
	if l.unusable != nil {
		return nil, l.unusable
	}
	if own := s3url.ServerOf(l.offer.Server.Endpoint, l.offer.Server.Insecure); own != l.URL.Server {
		return nil, wire.InField("endpoint", wire.Errorf(wire.CodeConflict,
			"the job is on %s, but this program's credentials are for %s: set AWS_ENDPOINT_URL or AWS_PROFILE", l.URL.Server, own))
	}

	lasting, cancel := context.WithCancel(context.WithoutCancel(ctx))
	begun := make(chan error, 1)

	var lending sync.WaitGroup
	lending.Go(func() { l.keepLending(lasting, begun) })
	end = func() {
		cancel()
		lending.Wait()
	}

	select {
	case err = <-begun:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		end()
		return nil, err
	}
	return end, nil
}

// keepLending sends the outcome of the first offer to begun. It never starts the agent, which a running job does itself.
func (l *Lender) keepLending(ctx context.Context, begun chan<- error) {
	var once sync.Once
	report := func(err error) { once.Do(func() { begun <- err }) }

	for {
		err := l.lendOnce(ctx, func() { report(nil) })

		pause := refusalPause
		if _, isRefusal := errors.AsType[*wire.Error](err); !isRefusal {
			pause = redialInterval
			err = wire.Errorf(wire.CodeUnavailable, "the personal agent has not taken the AWS credentials (%v): try again", err)
		}

		report(err)
		if !retry.Sleep(ctx, pause) {
			return
		}
	}
}

// lendOnce serves one connection, and returns why it has ended.
func (l *Lender) lendOnce(ctx context.Context, accepted func()) error {
	if err := personal.CheckOwn(filepath.Dir(l.socket)); err != nil {
		return err
	}
	conn, err := new(net.Dialer).DialContext(ctx, "unix", l.socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	lines, err := switchProtocol(conn)
	if err != nil {
		return err
	}

	// The first keys precede the offer, so that the chain does not use up the time for the listing.
	var first awschain.Keys
	if !l.offer.Anonymous {
		if first, err = awschain.Retrieve(ctx); err != nil {
			return err
		}
	}
	if err := send(conn, l.offer); err != nil {
		return err
	}
	return answer(ctx, conn, lines, first, accepted)
}

func switchProtocol(conn net.Conn) (*bufio.Scanner, error) {
	req, err := http.NewRequest(http.MethodPost, "http://localhost"+Path, nil)
	if err != nil {
		return nil, err
	}

	in, res, err := upgrade.Over(conn, req, Protocol)
	switch {
	case err != nil:
		return nil, err
	case res.StatusCode == http.StatusNotFound:
		return nil, wire.Errorf(wire.CodeConflict,
			"the running personal agent is too old for a job on S3: end the programs that use it, and run framedb agent stop")
	case in == nil:
		return nil, fmt.Errorf("it answers %s", res.Status)
	}
	return bufio.NewScanner(in), nil
}

// answer serves the agent's requests. The first one for keys gets unused.
func answer(ctx context.Context, conn net.Conn, lines *bufio.Scanner, unused awschain.Keys, accepted func()) error {
	for {
		req, err := receive[request](lines)

		switch {
		case err != nil:
		case req.Refusal != nil:
			err = req.Refusal
		case req.IsAccepted:
			accepted()
		case req.NeedsKeys && unused.Access != "":
			err = send(conn, reply{Keys: unused})
			unused = awschain.Keys{}
		case req.NeedsKeys:
			keys, failure := awschain.Retrieve(ctx)
			err = send(conn, reply{Keys: keys, Failure: wire.AsError(failure)})
		}

		if err != nil {
			return err
		}
	}
}
