package process

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/memory/redisinfo"
)

const (
	// quarantinePrefix begins the names of directories created by SetAside. Only an operator
	// deletes them.
	quarantinePrefix = ".set-aside-"
	// quarantineMark is a file that marks a SetAside in progress. A retry keeps a marked directory
	// even though no Redis runs any more.
	quarantineMark = "set-aside"
)

var _ deploy.Keeper = (*Driver)(nil)

// SetAside implements deploy.Keeper. It stops the Sentinels first. Then the servers with
// data run SHUTDOWN SAVE, so that no write arrives after the save. A server that is
// unreachable or cannot save keeps running.
func (d *Driver) SetAside(ctx context.Context, name wire.ClusterName) (string, error) {
	kept, err := d.save(ctx, name)
	if err != nil {
		return "", fmt.Errorf("set cluster %s aside: %w", name, err)
	}
	if !kept {
		return "", d.Remove(ctx, name)
	}
	quarantined := quarantinePath(d.cfg.Dir, string(name))
	return quarantined, d.remove(ctx, name, func(dir string) error { return os.Rename(dir, quarantined) })
}

// quarantinePath returns a new name for the directory of a cluster or a persistent instance.
func quarantinePath(parent, name string) string {
	return filepath.Join(parent, quarantinePrefix+name+"-"+time.Now().UTC().Format("20060102T150405.000"))
}

// save writes a cluster's data to its directory and reports whether there was any.
func (d *Driver) save(ctx context.Context, name wire.ClusterName) (bool, error) {
	t, err := d.take(ctx, name)
	if err != nil {
		return false, err
	}
	defer d.release(t)
	procs, err := d.scan()
	if err != nil {
		return false, err
	}
	c, err := d.load(name, procs)
	if err != nil || !c.exists() {
		return false, err
	}
	holders, err := d.membersWithData(ctx, c.members)
	if err != nil {
		return false, err
	}
	mark := filepath.Join(c.dir, quarantineMark)
	if len(holders) == 0 {
		_, err := os.Stat(mark)
		return err == nil || c.hasAppendOnlyFiles(), nil
	}
	if err := errors.Join(makeDir(c.dir, 0o700), writeFile(mark, nil)); err != nil {
		return false, err
	}
	ended := parallel(c.members, func(m *member) error { return d.end(ctx, m.sentinel(), stopGrace) })
	return true, errors.Join(append(ended, d.saveAll(ctx, holders))...)
}

func (d *Driver) saveAll(ctx context.Context, holders []*member) error {
	return errors.Join(parallel(holders, func(m *member) error {
		err := d.withConnNoTimeout(ctx, m.redis(d).Endpoint, func(ctx context.Context, rdb *redis.Client) error { return rdb.ShutdownSave(ctx).Err() })
		if err != nil {
			return fmt.Errorf("%s could not save its data to %s: %w", m.id, m.dir, err)
		}
		return nil
	})...)
}

// hasAppendOnlyFiles reports whether any member has append-only files on disk.
func (c *cluster) hasAppendOnlyFiles() bool {
	found, _ := fs.Glob(os.DirFS(c.dir), "*/appendonlydir/*") // the pattern is valid
	return len(found) > 0
}

// membersWithData returns the running members whose data must be saved: every master with data, or
// else the most advanced replica. It fails if a running member is unreachable.
func (d *Driver) membersWithData(ctx context.Context, members []*member) ([]*member, error) {
	var masters []*member
	var best *member
	maxOffset := int64(-1)
	for _, m := range members {
		_, running, _, err := d.find(m.redis(d))
		if err != nil {
			return nil, err
		}
		if !running {
			continue
		}
		data, err := d.queryData(ctx, m.redis(d).Endpoint)
		switch {
		case err != nil:
			return nil, fmt.Errorf("check %s for data: %w", m.id, err)
		case !data.keys:
		case data.master:
			masters = append(masters, m)
		case data.offset > maxOffset:
			best, maxOffset = m, data.offset
		}
	}
	if len(masters) == 0 && best != nil {
		return []*member{best}, nil
	}
	return masters, nil
}

// dataState describes the data of one Redis.
type dataState struct {
	keys, master bool
	offset       int64
}

func (d *Driver) queryData(ctx context.Context, e wire.Endpoint) (data dataState, err error) {
	err = d.withConn(ctx, e, func(ctx context.Context, rdb *redis.Client) error {
		keyspace, err := rdb.Info(ctx, "keyspace").Result()
		if err != nil {
			return err
		}
		replication, err := rdb.Info(ctx, "replication").Result()
		if err != nil {
			return err
		}
		data.keys, data.master = redisinfo.HasKeys(keyspace), redisinfo.Field(replication, "role") == "master"
		if offset := redisinfo.Field(replication, "master_repl_offset"); offset != "" {
			_, err = fmt.Sscanf(offset, "%d", &data.offset)
		}
		return err
	})
	return data, err
}
