package state

import (
	"reflect"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// Secret is the password of a persistent instance. Its table cannot be watched, and only
// the agents read it.
type Secret struct {
	ID       wire.FrameDBID `json:"framedb_id"`
	Password string         `json:"password"` // empty means the deployment's password
	// Former is the previous password. It is kept until the owner has set the new one in the
	// database.
	Former string `json:"former,omitempty"`
	// Changing means that the database may still use Former.
	Changing bool `json:"changing,omitempty"`
}

func (t *tx) storage(id wire.FrameDBID) (*wire.PersistentInstance, error) {
	row, ok := t.Persistent(id)
	if !ok {
		return nil, wire.Errorf(wire.CodeNotFound, "persistent instance %q is unknown", id)
	}
	return row, nil
}

func (t *tx) putStorage(row *wire.PersistentInstance) {
	row.ModifyIndex = t.index
	t.put(wire.TablePersistent, row)
}

func (c CreateStorage) apply(t *tx) (any, error) {
	if err := c.ID.Validate(); err != nil {
		return nil, wire.InField("framedb_id", err)
	}
	if _, _, member := c.ID.SplitMember(); member {
		return nil, wire.InField("framedb_id", wire.Errorf(wire.CodeInvalidArgument, "%q has the form of a cluster's member: give another", c.ID))
	}
	spec := c.Spec
	spec.ApplyDefaults()
	if err := spec.Validate(); err != nil {
		return nil, err
	}
	if err := wire.ValidatePassword(c.Password); err != nil {
		return nil, err
	}
	if _, taken := t.Persistent(c.ID); taken {
		return nil, wire.InField("framedb_id", wire.Errorf(wire.CodeAlreadyExists, "persistent instance %q exists already", c.ID))
	}
	if _, taken := t.Cluster(wire.ClusterName(c.ID)); taken {
		return nil, wire.InField("framedb_id", wire.Errorf(wire.CodeAlreadyExists, "cluster %q exists already", c.ID))
	}
	if err := t.checkSetNames(c.ID, &spec); err != nil {
		return nil, err
	}
	if err := t.checkNewBucket(&spec, c.Password); err != nil {
		return nil, err
	}
	row := &wire.PersistentInstance{
		ID: c.ID, StorageSpec: t.withRulesOfSet(c.ID, spec), Generation: 1, CreateIndex: t.index,
		Status: wire.StorageStatus{Phase: wire.PhaseCreating}, Links: t.linksOfSet(spec.Bodies),
	}
	t.putStorage(row)
	t.insert(tableSecrets, &Secret{ID: c.ID, Password: c.Password})
	return row, nil
}

func (c UpdateStorage) apply(t *tx) (any, error) {
	old, err := t.openStorage(c.ID)
	if err != nil {
		return nil, err
	}
	if err := checkExpiryChanges(c.Bodies); err != nil {
		return nil, err
	}
	spec := old.StorageSpec
	c.ApplyTo(&spec)
	spec.ApplyDefaults()
	if err := spec.Validate(); err != nil {
		return nil, err
	}
	if (spec.External == nil) != (old.External == nil) {
		return nil, wire.InField("external", wire.Errorf(wire.CodeConflict, "persistent instance %q runs on a server of FrameDB's own: create another one for the external server, and copy", c.ID))
	}
	if err := checkBucketUpdate(c, &spec); err != nil {
		return nil, err
	}
	if c.Password != nil && spec.Layout().HasCopies != old.Layout().HasCopies {
		return nil, wire.InField("password", wire.Errorf(wire.CodeInvalidArgument, "change it in another request than copies"))
	}
	if err := t.changeCopies(old, &spec); err != nil {
		return nil, err
	}
	changed, err := t.changePassword(c.ID, c.Password)
	if err != nil {
		return nil, err
	}
	if !changed && reflect.DeepEqual(spec, old.StorageSpec) {
		return old, nil
	}
	row := *old
	row.StorageSpec = spec
	row.Generation++
	t.putStorage(&row)
	t.shareRules(&row)
	return &row, nil
}

func (t *tx) changePassword(id wire.FrameDBID, password *string) (changed bool, err error) {
	old, ok := t.Secret(id)
	if !ok || password == nil || *password == old.Password {
		return false, nil
	}
	if err := wire.ValidatePassword(*password); err != nil {
		return false, err
	}
	row := &Secret{ID: id, Password: *password, Former: old.Password, Changing: true}
	if old.Changing {
		row.Former = old.Former // the intermediate password may never have been set
	}
	t.insert(tableSecrets, row)
	return true, nil
}

// openStorage finds a persistent instance that is not being removed.
func (t *tx) openStorage(id wire.FrameDBID) (*wire.PersistentInstance, error) {
	row, err := t.storage(id)
	if err == nil && row.Status.Phase == wire.PhaseRemoving {
		return nil, wire.Errorf(wire.CodeConflict, "persistent instance %q is being removed", id)
	}
	return row, err
}

func (c RemoveStorage) apply(t *tx) (any, error) {
	old, err := t.storage(c.ID)
	if err == nil && c.KeepData {
		err = checkKeepData(old, c.Adoptable)
	}
	if err != nil || (old.Status.Phase == wire.PhaseRemoving && !c.KeepData) {
		return old, err
	}
	if c.IfUnchanged != 0 && c.IfUnchanged != old.ModifyIndex {
		return nil, wire.Errorf(wire.CodePrecondition, "persistent instance %q has changed meanwhile", c.ID)
	}

	names := t.namesLostWith(old)
	for in := range rows[wire.Ingestion](t.View, string(wire.TableIngestions), byID) {
		if in.Target == c.ID {
			return nil, wire.Errorf(wire.CodeConflict, "source %q is ingested into persistent instance %q: give its ingestion another target first", in.Source, c.ID)
		}
		if in.Record != nil && slices.Contains(names, in.Record.Instance) {
			remedy := "set its ingestion without that recording first" // what agents of data format 4 answer
			if t.hasBuckets() {
				remedy = moveOrStop(string(in.Source))
			} else if t.HasFleet() {
				remedy = "first run framedb recording stop " + string(in.Source)
			}
			return nil, wire.Errorf(wire.CodeConflict, "source %q is recorded into persistent instance %q: %s", in.Source, c.ID, remedy)
		}
	}
	for _, r := range t.RecordedStages() {
		if slices.Contains(names, r.Instance) {
			remedy := "first run framedb recording stop --stage " + string(r.Stage)
			if t.hasBuckets() {
				remedy = moveOrStop("--stage " + string(r.Stage))
			}
			return nil, wire.Errorf(wire.CodeConflict, "the results of a stage are recorded into persistent instance %q: %s", c.ID, remedy)
		}
	}
	row := *old
	row.Status.Phase, row.Status.Reason = wire.PhaseRemoving, ""
	row.Status.KeepData = c.KeepData
	t.putStorage(&row)
	return &row, nil
}

func (c KeepStorage) apply(t *tx) (any, error) {
	old, err := t.openStorage(c.ID)
	if err != nil {
		return nil, err
	}

	t.putStorage(new(*old))
	return nil, nil
}

func (c PurgeStorage) apply(t *tx) (any, error) {
	row, ok := t.Persistent(c.ID)
	if !ok {
		return nil, nil
	}
	if row.Status.Phase != wire.PhaseRemoving {
		return nil, wire.Errorf(wire.CodeConflict, "persistent instance %q is not being removed", c.ID)
	}
	if c.Epoch != 0 && c.Epoch != row.Status.OwnerEpoch {
		return nil, epochError(Item{Storage: c.ID}, row.Status.Owner, row.Status.OwnerEpoch, c.Epoch)
	}
	t.delete(wire.TablePersistent, row)
	if secret, ok := t.Secret(c.ID); ok {
		t.remove(tableSecrets, secret)
	}
	if copies, ok := t.Copies(c.ID); ok {
		t.remove(tableCopies, copies)
	}
	return nil, nil
}

func (c ReportStorage) apply(t *tx) (any, error) {
	old, err := t.storage(c.ID)
	if err != nil {
		return nil, err
	}
	s := c.Status
	if s.Owner != old.Status.Owner || s.OwnerEpoch != old.Status.OwnerEpoch {
		return nil, epochError(Item{Storage: c.ID}, old.Status.Owner, old.Status.OwnerEpoch, s.OwnerEpoch)
	}
	if old.Status.Phase == wire.PhaseRemoving {
		s.Phase, s.KeepData = wire.PhaseRemoving, old.Status.KeepData
	}
	keepAddress(&s, old)
	if secret, ok := t.Secret(c.ID); ok && secret.Changing && s.ObservedGeneration == old.Generation {
		t.insert(tableSecrets, &Secret{ID: c.ID, Password: secret.Password})
	}
	if !reflect.DeepEqual(s, old.Status) {
		row := *old
		row.Status = s
		t.putStorage(&row)
	}
	return nil, nil
}
