package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/persistent/tikv"
)

func (s *scriptedSQL) configurePD(_ context.Context, _, password string, settings map[string]string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls = append(s.calls, fmt.Sprint(settings))
	return errors.Join(s.currentLogin(password), s.refuses)
}

// PD prefers its stored settings to its file, so a restart does not change them.
func TestPDParametersReachTheRunningPD(t *testing.T) {
	fx := newTiDBFixture(t)
	fx.sql.password, fx.sql.refuses = password, errors.New("PD is away")
	spec := storageSpec(1, 5, 1)
	spec.Parameters.PD = []byte(`{"replication": {"max-replicas": 5}, "log": {"level": "warn"}}`)
	fx.apply("disk", spec)
	fx.setAllHealthy("disk", spec.Replicas)
	fx.observed("disk", "it asks for Apply once TiDB runs", func(s deploy.Storage) bool { return s.Running && s.NeedsApply })

	if err := fx.ApplyStorage(fx.ctx, "disk", spec, deploy.StoragePassword{}); err == nil {
		t.Error("PD refused, and Apply succeeded")
	}
	fx.observed("disk", "it is not ready", func(s deploy.Storage) bool { return s.NeedsApply && strings.Contains(s.Reason, "PD is away") })

	fx.sql.refuses, fx.sql.calls = nil, nil
	fx.apply("disk", spec)
	fx.observed("disk", "it is ready", isHealthy)
	if !slices.Contains(fx.sql.calls, "map[replication.max-replicas:5]") {
		t.Errorf("TiDB got %q", fx.sql.calls)
	}
}

// PD does not start with an invalid value in its file, and the database stops with it.
func TestPDsFileGetsNoParameterThatPDRefuses(t *testing.T) {
	fx := newTiDBFixture(t)
	fx.sql.password = password
	spec := storageSpec(1, 1, 1)
	fx.apply("disk", spec)
	fx.setAllHealthy("disk", spec.Replicas)
	change := func(ratio string, answer error) (inFile bool, err error) {
		spec.Parameters.PD, fx.sql.refuses = []byte(`{"schedule": {"low-space-ratio": `+ratio+`}}`), answer
		err = fx.ApplyStorage(fx.ctx, "disk", spec, deploy.StoragePassword{})
		return strings.Contains(text(fx.object("disk", kindPD), "spec", "template", "spec", "config"), ratio), err
	}
	if inFile, err := change("5", tikv.ErrRefused); inFile || err == nil || wire.AsError(err).Field != "parameters.pd" {
		t.Errorf("a refused value: in the file %t, %v", inFile, err)
	}
	if inFile, _ := change("0.85", errors.New("TiDB does not answer")); !inFile {
		t.Error("a TiDB that does not answer holds up the change")
	}
	fx.setAllHealthy("disk", spec.Replicas)
	spec.Replicas.TiDB = 2
	if change("0.85", tikv.ErrRefused); number(fx.object("disk", kindTiDB), "spec", "replicas") != 2 {
		t.Error("a value that the file has already holds up another change")
	}
	fx.setOperatorStatus("disk", kindPD, healthy(0))
	if inFile, _ := change("0.9", tikv.ErrRefused); !inFile {
		t.Error("a PD that is down holds up the correction of its file")
	}
}
