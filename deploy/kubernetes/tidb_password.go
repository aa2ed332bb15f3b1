package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

// sqlTimeout limits one call of setPassword or configurePD.
const sqlTimeout = 10 * time.Second

// databases is the driver's interface to TiDB servers.
type databases interface {
	// login logs in with a password. Errors: ErrForbidden, ErrUnavailable.
	login(ctx context.Context, address, password string) error
	// set logs in with a password and changes it. It returns the same errors as ask.
	set(ctx context.Context, address, password, to string) error
	// configurePD logs in with a password and changes settings of PD.
	configurePD(ctx context.Context, address, password string, settings map[string]string) error
}

type realDatabases struct{}

func (realDatabases) login(ctx context.Context, address, password string) error {
	_, err := asRoot(address, password).Ask(ctx)
	return err
}

func (realDatabases) set(ctx context.Context, address, password, to string) error {
	return asRoot(address, password).SetPassword(ctx, sqlstore.Passwords{Password: to})
}

func asRoot(address, password string) sqlstore.Server {
	return sqlstore.Server{Address: address, User: wire.DefaultStorageUser, Password: password}
}

// setPassword makes a server accept the wanted password. It logs in with the former
// passwords, and then with none, in case the bootstrap SQL did not run. An unreachable
// server is skipped: the caller applies again once it finds the password rejected.
func (t *TiDB) setPassword(ctx context.Context, id wire.FrameDBID, password deploy.StoragePassword) error {
	ctx, cancel := context.WithTimeout(ctx, sqlTimeout)
	defer cancel()
	address := net.JoinHostPort(t.cfg.sqlHost(id), strconv.Itoa(sqlPort))
	to := cmp.Or(password.Password, t.cfg.Password)
	err := t.databases.login(ctx, address, to)
	if !errors.Is(err, wire.ErrForbidden) {
		if err != nil {
			t.log.Debug("a database is not reachable yet", "framedb_id", id, "err", err)
		}
		return nil
	}
	logins := []string{""}
	if password.Password == "" && t.cfg.Former != "" {
		logins = append(logins, t.cfg.Former)
	}
	if password.Changing {
		logins = append(logins, cmp.Or(password.Former, t.cfg.Password))
	}
	slices.Reverse(logins) // try the former passwords first, because most databases have a password
	for _, login := range logins {
		err = t.databases.set(ctx, address, login, to)
		if err == nil {
			t.log.Info("set the password of a database", "framedb_id", id)
			return nil
		}
		if !errors.Is(err, wire.ErrForbidden) {
			return err
		}
	}
	return wire.Errorf(wire.CodeForbidden, "the database rejects both the new and the former password: give FrameDB its current password")
}
