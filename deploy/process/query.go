package process

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/memory/redisinfo"
)

// queryTimeout bounds one request to a local server.
const queryTimeout = time.Second

// withConn calls f with a connection to the server at e, within queryTimeout.
func (d *Driver) withConn(ctx context.Context, e wire.Endpoint, f func(context.Context, *redis.Client) error) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	return d.withConnNoTimeout(ctx, e, f)
}

// withConnNoTimeout is like ask, but only ctx limits its duration.
func (d *Driver) withConnNoTimeout(ctx context.Context, e wire.Endpoint, f func(context.Context, *redis.Client) error) error {
	return d.withLogin(ctx, e, d.cfg.Password, f)
}

// withLogin calls f with a new connection that logs in with password.
func (d *Driver) withLogin(ctx context.Context, e wire.Endpoint, password string, f func(context.Context, *redis.Client) error) error {
	return d.withConnAt(ctx, "tcp", address(e), password, f)
}

func (d *Driver) withConnAt(ctx context.Context, network, addr, password string, f func(context.Context, *redis.Client) error) error {
	// Dial here, because go-redis would write each refused connection to the standard log.
	conn, err := d.cfg.localDialer().Dial(ctx, network, addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	rdb := redis.NewClient(&redis.Options{
		Dialer:                   func(context.Context, string, string) (net.Conn, error) { return conn, nil },
		Password:                 password,
		Protocol:                 2,
		DisableIdentity:          true,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled, EndpointType: maintnotifications.EndpointTypeNone},
		ReadBufferSize:           4 << 10, // requests and replies are small
		WriteBufferSize:          4 << 10,
		PoolSize:                 1,
		MaxRetries:               -1, // the caller retries
		DialerRetries:            1,
		ContextTimeoutEnabled:    true,
		ReadTimeout:              -1, // ctx sets the limit
	})
	defer rdb.Close()
	return f(ctx, rdb)
}

// queryPID returns the process ID that the server at e reports.
func (d *Driver) queryPID(ctx context.Context, e wire.Endpoint) (pid int, err error) {
	err = d.withConn(ctx, e, func(ctx context.Context, rdb *redis.Client) error {
		info, err := rdb.Info(ctx, "server").Result()
		if err != nil {
			return err
		}
		_, err = fmt.Sscanf(redisinfo.Field(info, "process_id"), "%d", &pid)
		return err
	})
	return pid, err
}

// queryMaster returns the master of the Redis at e, which may be e itself.
func (d *Driver) queryMaster(ctx context.Context, e wire.Endpoint) (master wire.Endpoint, err error) {
	err = d.withConn(ctx, e, func(ctx context.Context, rdb *redis.Client) error {
		role, err := rdb.Do(ctx, "ROLE").Slice() // "master", … or "slave", host, port, …
		switch {
		case err != nil:
			return err
		case len(role) > 2 && role[0] == "master":
			master = e
			return nil
		case len(role) > 2 && role[0] == "slave":
			_, err = fmt.Sscan(fmt.Sprint(role[1], " ", role[2]), &master.Host, &master.Port)
			return err
		}
		return fmt.Errorf("ROLE answers %v", role)
	})
	return master, err
}

// flushConfig has a Sentinel write its configuration file.
func (d *Driver) flushConfig(ctx context.Context, sentinel wire.Endpoint) error {
	return d.withConn(ctx, sentinel, func(ctx context.Context, rdb *redis.Client) error {
		return rdb.Do(ctx, "SENTINEL", "FLUSHCONFIG").Err()
	})
}

// claims asks all Sentinels for the master and skips those that do not answer.
func (d *Driver) claims(ctx context.Context, sentinels []wire.Endpoint) []deploy.Claim {
	var claims []deploy.Claim
	for _, r := range d.sentinels.Ask(ctx, sentinels) {
		switch {
		case r.Err == nil:
			claims = append(claims, deploy.Claim{Master: r.Master, Epoch: r.Epoch})
		case !errors.Is(r.Err, context.Canceled):
			d.log.Warn("a Sentinel does not answer", "sentinel", address(r.Sentinel), "error", r.Err)
		}
	}
	return claims
}
