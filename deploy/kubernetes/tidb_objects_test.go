package kubernetes

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

func tidbDesign(t *testing.T, change func(*TiDBDesign)) *TiDBDesign {
	t.Helper()
	l := TiDBLayout{}
	if err := l.Complete(); err != nil {
		t.Fatal(err)
	}
	d := &TiDBDesign{Layout: l, ID: "disk", Spec: storageSpec(3, 3, 2), Password: "secret"}
	d.Spec.NodeTag = "node-1"
	if change != nil {
		change(d)
	}
	return d
}

// A change to a template restarts every database, so it must show up in a golden file.
func TestTiDBObjectsMatchGoldenFiles(t *testing.T) {
	for file, change := range map[string]func(*TiDBDesign){
		"testdata/disk.json": nil,
		"testdata/disk-parameters.json": func(d *TiDBDesign) {
			d.Layout.StorageClass, d.Layout.Namespace, d.Spec.StorageSize = "fast", "elsewhere", "500Gi"
			d.Layout.PullSecrets, d.Layout.Registry = []string{"registry"}, "mirror.example:5000/hub"
			d.Spec.Parameters = wire.StorageParameters{
				PD: []byte(`{"replication": {"max-replicas": 5}}`), TiKV: []byte(`{"log": {"level": "warn"}}`),
				TiDB: []byte(`{"performance": {"txn-total-size-limit": 1073741824}, "security": {"auto-tls": true}}`),
			}
		},
	} {
		objects, err := tidbDesign(t, change).Objects()
		if err != nil {
			t.Fatal(err)
		}
		got, err := json.MarshalIndent(objects, "", " ")
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, '\n')
		testkit.CheckGolden(t, file, string(got))
		if strings.Contains(string(got), `"secret"`) {
			t.Error("the password stands in them as it is")
		}
	}
}

func TestTiDBReservedParametersAreRefused(t *testing.T) {
	for field, p := range map[string]wire.StorageParameters{
		"parameters.pd":   {PD: []byte(`{"data-dir": "/x"}`)},
		"parameters.tikv": {TiKV: []byte(`{"storage": {"data-dir": "/x"}}`)},
		"parameters.tidb": {TiDB: []byte(`{"security": {"skip-grant-table": true}}`)},
	} {
		d := tidbDesign(t, func(d *TiDBDesign) { d.Spec.Parameters = p })
		if _, err := d.Objects(); !errors.Is(err, wire.ErrInvalidArgument) || wire.AsError(err).Field != field {
			t.Errorf("%s: %v", field, err)
		}
	}
}

func TestTiDBVersionIsNeverDowngraded(t *testing.T) {
	for _, c := range []struct{ wanted, runs, want string }{
		{"v8.5.2", "", "v8.5.2"},
		{"v8.5.2", "v8.1.0", "v8.5.2"},
		{"v8.5.2", "v8.5.10", "v8.5.10"},
		{"v8.5.2", "v8.5.2", "v8.5.2"},
		{"v8.5.2", "8.5.2", "v8.5.2"},
		{"v8.5.2", "v9.0.0-beta.1", "v9.0.0-beta.1"},
		{"v8.5.2", "nightly", "v8.5.2"},
	} {
		d := tidbDesign(t, func(d *TiDBDesign) {
			d.Layout.Version, d.Versions = c.wanted, map[kind]string{kindTiKV: c.runs}
		})
		if got := d.version(kindTiKV); got != c.want {
			t.Errorf("%s while %q runs: %s, want %s", c.wanted, c.runs, got, c.want)
		}
	}
}

func TestTiDBLayoutIsChecked(t *testing.T) {
	for field, l := range map[string]TiDBLayout{
		"storage_namespace": {Namespace: "Not A Namespace"},
		"tidb_version":      {Version: "latest"},
		"tidb_registry":     {Registry: "https://mirror.example/"},
	} {
		if err := l.Complete(); !errors.Is(err, wire.ErrInvalidArgument) || wire.AsError(err).Field != field {
			t.Errorf("%s: %v", field, err)
		}
	}
}
