package client

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// maxErrorBody bounds the bytes read from an error response.
const maxErrorBody = 64 << 10

// responseError converts an error response. If the body is not from an agent (a proxy's
// error page, for example), fromAgent is false and the code is derived from the status.
func responseError(res *http.Response) (e *wire.Error, fromAgent bool) {
	body, _ := io.ReadAll(io.LimitReader(res.Body, maxErrorBody))
	var f wire.Failure
	fromAgent = json.Unmarshal(body, &f) == nil && f.Code != ""
	if e = &f.Error; !fromAgent {
		e = wire.Errorf(codeOfStatus(res.StatusCode), "the server answered %s, which is not from FrameDB: is the address right?", res.Status)
	}
	if e.RetryAfter = time.Duration(f.RetryAfterMS) * time.Millisecond; e.RetryAfter <= 0 {
		e.RetryAfter = retryAfter(res.Header.Get("Retry-After"))
	}
	return e, fromAgent
}

// codeOfStatus chooses a code for a response that did not come from an agent.
func codeOfStatus(status int) wire.Code {
	switch status {
	case http.StatusUnauthorized:
		return wire.CodeUnauthorized
	case http.StatusForbidden:
		return wire.CodeForbidden
	case http.StatusNotFound:
		return wire.CodeNotFound
	case http.StatusMethodNotAllowed:
		return wire.CodeMethod
	case http.StatusRequestEntityTooLarge:
		return wire.CodeTooLarge
	case http.StatusTooManyRequests:
		return wire.CodeOverloaded
	case http.StatusBadGateway, http.StatusServiceUnavailable:
		return wire.CodeUnavailable
	case http.StatusGatewayTimeout:
		return wire.CodeTimeout
	default:
		return wire.CodeInternal
	}
}

// retryAfter parses a Retry-After header in seconds and returns 0 for anything else.
// Agents never send dates.
func retryAfter(header string) time.Duration {
	s, err := strconv.Atoi(header)
	if err != nil || s < 0 {
		return 0
	}
	return time.Duration(s) * time.Second
}

// transportError reports that a request got no response from an agent.
type transportError struct {
	addr string
	err  error
	// others lists further addresses that did not respond.
	others []string
	// sent is true when the request may have reached the agent.
	sent bool
}

func (e *transportError) Error() string {
	text := fmt.Sprintf("no answer from %s: %v", e.addr, e.err)
	if untrusted := new(tls.CertificateVerificationError); errors.As(e.err, &untrusted) {
		text += " (" + EnvCACert + " must name the agents' tls_ca_file, and their certificate must not have expired)"
	}
	if len(e.others) > 0 {
		text += "; nor from " + strings.Join(e.others, ", ")
	}
	return text
}
func (e *transportError) Unwrap() error { return e.err }

func newTransportError(addr string, err error) *transportError {
	var op *net.OpError
	dialing := errors.As(err, &op) && op.Op == "dial"
	return &transportError{addr: addr, err: err, sent: !dialing}
}

// cause returns errSilent if guard canceled the request, and err otherwise.
func cause(ctx context.Context, err error) error {
	if errors.Is(context.Cause(ctx), errSilent) {
		return errSilent
	}
	return err
}

// isTransport reports whether err is a transportError.
func isTransport(err error) bool {
	var t *transportError
	return errors.As(err, &t)
}

// retryable reports whether a retry may succeed, and the delay that the server requested.
// ErrUnavailable is retried only if it has such a delay, as it does while the agent
// starts.
func retryable(err error) (shouldRetry bool, after time.Duration) {
	var e *wire.Error
	if errors.As(err, &e) {
		after = e.RetryAfter
	}
	if isTransport(err) {
		return true, after
	}
	if e == nil {
		return false, 0
	}
	switch e.Code {
	case wire.CodeNoLeader, wire.CodeOutcomeUnknown, wire.CodeOverloaded:
		return true, after
	case wire.CodeUnavailable:
		return after > 0, after
	}
	return false, 0
}

// mayHaveApplied reports whether a mutation may have taken effect despite err.
func mayHaveApplied(err error) bool {
	var t *transportError
	return errors.As(err, &t) && t.sent || errors.Is(err, wire.ErrOutcomeUnknown)
}

// callError converts the error of the last attempt to the error of the whole call. unknown
// means that some attempt may have taken effect.
func callError(ctx context.Context, err error, unknown bool) error {
	switch {
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		if errors.Is(err, context.DeadlineExceeded) {
			return fmt.Errorf("%w: %w", wire.Errorf(wire.CodeTimeout, "gave up waiting"), err)
		}
		return fmt.Errorf("%w: %w (last: %v)", wire.Errorf(wire.CodeTimeout, "gave up waiting"), ctx.Err(), err)
	case ctx.Err() != nil:
		return ctx.Err()
	case unknown && !mayHaveApplied(err):
		// Do not wrap err: its code may promise that nothing changed, which is true only of the
		// last attempt.
		return wire.Errorf(wire.CodeOutcomeUnknown, "the last attempt failed (%v), but an earlier one may have made the change", err)
	case unknown:
		return fmt.Errorf("%w: %v", wire.Errorf(wire.CodeOutcomeUnknown, "the change may or may not have happened"), err)
	case isTransport(err) && errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: %w", wire.Errorf(wire.CodeUnavailable, "this user may not open the agent's socket"), err)
	case isTransport(err):
		return fmt.Errorf("%w: %w", wire.Errorf(wire.CodeUnavailable, "cannot reach FrameDB (is the agent running?)"), err)
	}
	return err
}
