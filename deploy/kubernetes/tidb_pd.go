package kubernetes

import (
	"context"
	"database/sql"
	"errors"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/tidbconf"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/persistent/tikv"
)

const pdWaits = "its parameters for PD are not set yet"

var errPDWaits = wire.Errorf(wire.CodeUnavailable, pdWaits)

// storedByPD returns the parameters that a restart of PD does not change.
func storedByPD(spec *wire.StorageSpec) map[string]string {
	pd, _ := tidbconf.Parse("pd", spec.Parameters.PD, nil) // Objects reports invalid parameters
	return tikv.StoredByPD(pd)
}

// tryOnPD gives a healthy PD the settings that its file does not have yet, and fails if it
// refuses one. In the file, an invalid value would keep PD from starting. Failures to reach
// TiDB do not count, because the rest of the change may be their remedy.
func (t *TiDB) tryOnPD(ctx context.Context, s *tidbView, d *TiDBDesign) error {
	group := s.objects[kindPD]
	if group == nil || groupReason(kindPD, group) != "" || number(s.objects[kindTiDB], "status", "readyReplicas") == 0 {
		return nil
	}
	inFile := slices.Collect(strings.Lines(text(group, "spec", "template", "spec", "config")))
	settings := storedByPD(&d.Spec)
	maps.DeleteFunc(settings, func(name, value string) bool { return slices.Contains(inFile, tidbconf.Settings{name: value}.TOML()) })
	if len(settings) == 0 {
		return nil
	}
	if err := t.sendToPD(ctx, d, settings); errors.Is(err, tikv.ErrRefused) {
		return invalid("parameters.pd", "%v", err)
	}
	return nil
}

// configurePD passes settings to the running PD. After a failure, Observe asks for another Apply.
func (t *TiDB) configurePD(ctx context.Context, k *tidbCache, d *TiDBDesign, settings map[string]string) error {
	k.pdPending = nil
	if err := t.sendToPD(ctx, d, settings); err != nil {
		k.pdPending = wire.Errorf(wire.CodeUnavailable, "%s: %v", pdWaits, err)
	}
	return k.pdPending
}

func (t *TiDB) sendToPD(ctx context.Context, d *TiDBDesign, settings map[string]string) error {
	ctx, cancel := context.WithTimeout(ctx, sqlTimeout)
	defer cancel()
	return t.databases.configurePD(ctx, net.JoinHostPort(t.cfg.sqlHost(d.ID), strconv.Itoa(sqlPort)), d.Password, settings)
}

func (realDatabases) configurePD(ctx context.Context, address, password string, settings map[string]string) error {
	server := asRoot(address, password)
	server.Database = "mysql" // a connector needs one
	connector, err := sqlstore.Connector(server.DSN())
	if err != nil {
		return err
	}
	db := sql.OpenDB(connector)
	defer db.Close()
	return tikv.ConfigurePD(ctx, db, settings)
}
