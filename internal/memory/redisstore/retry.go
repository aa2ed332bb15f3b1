package redisstore

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// A call is tried up to maxTries times, with doubling pauses that total one to two
// seconds. Each attempt gets its connection from Config.Master, which blocks during a
// failover.
const (
	maxTries   = 8
	firstPause = 10 * time.Millisecond
	maxPause   = 500 * time.Millisecond
)

// firstReplicaTimeout is how long a call is retried beyond maxTries while the master refuses it for
// lack of replicas. A new master across nodes does so until the first replica follows it.
const firstReplicaTimeout = 10 * time.Second

// FailoverWait is how long a Master should wait for a failover. With the default timers, one across
// nodes takes about 6 s, or 15 s if the Sentinels' first election is tied.
const FailoverWait = 20 * time.Second

// commitTimeout limits a commit including its retries, apart from the wait for replicas. A commit
// ignores the caller's context.
const commitTimeout = FailoverWait + 5*time.Second

// withRetries runs the idempotent f until it succeeds, fails permanently or runs out of
// attempts. sent reports whether an unanswered attempt may have reached Redis.
func (b *Backend) withRetries(ctx context.Context, master Master, f func(context.Context, *redis.Client) error) (sent bool, err error) {
	pause := retry.NewBackoff(firstPause, maxPause)
	pause.Multiplier = 2
	start := time.Now()
	awaitsReplica := false
	for try := 0; try < maxTries || awaitsReplica; try++ {
		if try > 0 && !pause.Sleep(ctx) {
			return sent, contextError(ctx)
		}
		rdb, merr := master.Redis(ctx)
		if merr != nil {
			return sent, merr
		}
		if err = f(ctx, rdb); err == nil {
			return sent, nil
		}
		if ctx.Err() != nil {
			return true, contextError(ctx)
		}
		awaitsReplica = redis.IsNoReplicasError(err) && time.Since(start) < firstReplicaTimeout
		transient, unanswered, result := classify(err)
		sent = sent || unanswered
		if err = result; !transient {
			return sent, err
		}
		b.cfg.Logger.Debug("trying again", "try", try+1, "error", err)
	}
	return sent, err
}

// read runs f with retries. It is for calls that change no visible object.
func (b *Backend) read(ctx context.Context, f func(context.Context, *redis.Client) error) error {
	_, err := b.withRetries(ctx, b.cfg.Master, f)
	return err
}

// once runs a commit with retries. The commit's version lets Redis recognize a repeat.
func (b *Backend) once(ctx context.Context, master Master, c change, f func(context.Context, *redis.Client) error) error {
	if ctx.Err() != nil {
		return contextError(ctx)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.timeout())
	defer cancel()
	sent, err := b.withRetries(ctx, master, f)
	if sent && err != nil {
		return wire.Errorf(wire.CodeOutcomeUnknown, "%s: the change may or may not have been applied: %v", c.op, err)
	}
	return err
}

func contextError(ctx context.Context) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return withCode(wire.CodeTimeout, "timed out", ctx.Err())
	}
	return ctx.Err()
}

// classify interprets a Redis error. transient means that a retry may help, unanswered
// that Redis may have run the command, and result is the error for the caller.
func classify(err error) (transient, unanswered bool, result error) {
	var we *wire.Error
	var re redis.Error
	switch {
	case errors.Is(err, errTorn):
		return true, false, err
	case errors.As(err, &we):
		return false, false, err
	case redis.IsOOMError(err):
		return false, false, withCode(wire.CodeOverloaded, "Redis is full", err)
	case redis.IsAuthError(err), redis.IsPermissionError(err):
		return false, false, withCode(wire.CodeForbidden, "Redis refuses this user", err)
	case redis.HasErrorPrefix(err, "MISCONF"):
		return false, false, withCode(wire.CodeDiskFull, "Redis cannot write to its disk and refuses writes", err)
	case redis.IsNoReplicasError(err):
		return true, false, withCode(wire.CodeUnavailable, "the master refuses writes while too few replicas answer; see framedb status", err)
	case redis.IsReadOnlyError(err), redis.IsLoadingError(err), redis.IsMasterDownError(err),
		redis.IsTryAgainError(err), redis.IsMaxClientsError(err),
		redis.HasErrorPrefix(err, "BUSY"):
		return true, false, withCode(wire.CodeUnavailable, "Redis is temporarily unavailable", err)
	case redis.HasErrorPrefix(err, "WRONGTYPE"):
		return false, false, withCode(wire.CodeConflict, "the key holds a Redis value that is not a string", err)
	case errors.As(err, &re):
		return false, false, withCode(wire.CodeInternal, "Redis refused", err)
	case errors.Is(err, redis.ErrClosed):
		return true, false, withCode(wire.CodeUnavailable, "the master changed", err)
	}
	return true, true, withCode(wire.CodeUnavailable, "Redis does not answer", err)
}

// errTorn is an ErrConflict. It is returned when a writer changes an object during a read.
var errTorn = fmt.Errorf("read: %w", wire.Errorf(wire.CodeConflict, "the object keeps changing; retry later"))

func withCode(code wire.Code, op string, err error) error {
	return fmt.Errorf("%w: %w", wire.Errorf(code, "%s", op), err)
}

func newVersion() string {
	var v [16]byte
	rand.Read(v[:]) // never fails
	return hex.EncodeToString(v[:])
}

// transaction runs commands in MULTI and EXEC. If Redis refuses one, it returns that error
// instead of EXECABORT.
func transaction(ctx context.Context, rdb *redis.Client, f func(redis.Pipeliner)) error {
	cmds, err := rdb.TxPipelined(ctx, func(p redis.Pipeliner) error {
		f(p)
		return nil
	})
	if !redis.IsExecAbortError(err) {
		return err
	}
	for _, cmd := range cmds {
		if cmd.Err() != nil && !redis.IsExecAbortError(cmd.Err()) {
			return cmd.Err()
		}
	}
	return err
}
