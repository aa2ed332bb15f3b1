package state

import (
	"cmp"
	"reflect"

	"github.com/framedb/framedb/client/wire"
)

// camera holds the secrets of a source's camera. Its table produces no events.
type camera struct {
	Source  wire.SourceID      `json:"source_id"`
	Address wire.CameraAddress `json:"address"`
	// Record is the address of wire.IngestRecord.URL.
	Record wire.CameraAddress `json:"record,omitzero"`
}

func (c PutIngestion) apply(t *tx) (any, error) {
	if err := c.Source.Validate(); err != nil {
		return nil, wire.InField("source_id", err)
	}
	if err := t.expectIngestion(c.Source, c.ModifyIndex); err != nil {
		return nil, err
	}
	if err := c.Spec.Validate(); err != nil {
		return nil, err
	}
	if err := t.checkNotLinked(c.Spec.Directory); err != nil {
		return nil, err
	}
	if c.Spec.Target != "" {
		if _, err := t.openStorage(c.Spec.Target); err != nil {
			return nil, wire.InField("target", err)
		}
	}
	if q := c.Spec.Queue; q != nil {
		if _, err := t.openCluster(q.Cluster); err != nil {
			return nil, wire.InField("queue.cluster", err)
		}
	}
	if r := c.Spec.Record; r != nil {
		if err := t.checkRecordTarget(r.Instance); err != nil {
			return nil, wire.InField("record.instance", err)
		}
	}
	row := &wire.Ingestion{Source: c.Source, IngestionSpec: c.Spec, CreateIndex: t.index, ModifyIndex: t.index}
	stored, _ := t.Camera(c.Source)
	var address wire.CameraAddress
	if requested := c.Spec.Camera; requested != nil {
		var err error
		if address, err = cameraAddress("camera.url", requested, stored); err != nil {
			return nil, err
		}
		row.Camera = &wire.IngestCamera{URL: address.String(), Node: requested.Node, CA: requested.CA, Insecure: requested.Insecure}
	}

	storedRecord, _ := t.RecordAddress(c.Source)
	record, err := takeRecordAddress(row, storedRecord)
	if err != nil {
		return nil, err
	}

	if old, ok := t.Ingestion(c.Source); ok {
		if reflect.DeepEqual(old.IngestionSpec, row.IngestionSpec) && address == stored && record == storedRecord {
			return old, nil
		}
		row.CreateIndex = old.CreateIndex
	}
	t.put(wire.TableIngestions, row)
	t.setCamera(camera{c.Source, address, record})
	return row, nil
}

// expectIngestion checks the ModifyIndex of a command, which may be nil.
func (t *tx) expectIngestion(source wire.SourceID, expected *uint64) error {
	var index uint64
	if row, found := t.Ingestion(source); found {
		index = row.ModifyIndex
	}

	if expected == nil || *expected == index {
		return nil
	}
	return wire.InField("modify_index", wire.Errorf(wire.CodePrecondition, "the settings of %q have index %d, not %d: read them again", source, index, *expected))
}

// cameraAddress returns the address to store. Only the masked form of the stored address
// inherits its secrets, so they never reach another host.
func cameraAddress(field string, requested *wire.IngestCamera, stored wire.CameraAddress) (wire.CameraAddress, error) {
	address, err := requested.Address()
	if err != nil || !address.IsMasked() {
		return address, err
	}
	if address.String() != stored.String() {
		return address, wire.InField(field, wire.Errorf(wire.CodeInvalidArgument,
			"%s stands for a stored URL, but the source has none for that host: give the whole URL", address))
	}
	stored.Login = cmp.Or(address.Login, stored.Login)
	return stored, nil
}

// takeRecordAddress masks the URL of a valid row's recording, and returns the address to store.
func takeRecordAddress(row *wire.Ingestion, stored wire.CameraAddress) (wire.CameraAddress, error) {
	if row.Record == nil || row.Record.URL == "" {
		return wire.CameraAddress{}, nil
	}

	address, err := cameraAddress("record.url", &wire.IngestCamera{URL: row.Record.URL}, stored)
	row.Record = new(*row.Record)
	row.Record.URL = address.String()
	return address, err
}

// setCamera stores the addresses of a source's camera. The zero Address deletes them.
func (t *tx) setCamera(c camera) {
	if c.Address != (wire.CameraAddress{}) {
		t.insert(tableCameras, &c)
	} else if _, found := t.Camera(c.Source); found {
		t.remove(tableCameras, &c)
	}
}

func (c DeleteIngestion) apply(t *tx) (any, error) {
	if err := t.expectIngestion(c.Source, c.ModifyIndex); err != nil {
		return nil, err
	}
	old, ok := t.Ingestion(c.Source)
	if !ok {
		return nil, wire.Errorf(wire.CodeNotFound, "source %q has no ingestion of its own", c.Source)
	}
	t.delete(wire.TableIngestions, old)
	t.setCamera(camera{Source: c.Source})
	return old, nil
}
