package manifest

import (
	"context"
	"errors"
	"slices"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/yamlfile"
)

// Deployment is the state that a manifest is compared with. Its lists are sorted by name.
type Deployment struct {
	node       wire.NodeName // of the agent that has answered
	driver     string
	members    []wire.Member
	nodes      []wire.Node
	targets    []wire.BackupTarget
	stores     []string
	clusters   []wire.Cluster
	storage    []wire.PersistentInstance
	mappings   []mapping
	ingestions []ingestion
	groups     []wire.CreateGroup
	// recordedStages is empty for an agent that does not know them.
	recordedStages []wire.RecordedStage
	// stages are the mappings that no manifest lists.
	stages []mapping
	// queues has all recorded groups, also those that are not permanent, and what waits for them.
	queues wire.GroupList
	// password is the deployment's. passwords has that of each instance but the buckets, and is
	// nil if the caller may not read passwords.
	password  string
	passwords map[wire.FrameDBID]string
}

// Observe reads a deployment. It takes several requests, so it is not a snapshot.
func Observe(ctx context.Context, c *client.Client) (*Deployment, error) {
	status, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	d := &Deployment{driver: status.Driver, members: status.Members, stores: status.Stores, clusters: status.Clusters, storage: status.Storage}
	d.node = status.Node
	if d.nodes, err = c.Nodes(ctx); err != nil {
		return nil, err
	}
	if d.targets, err = c.BackupTargets(ctx); err != nil {
		return nil, err
	}
	for source, err := range c.Sources(ctx, "") {
		if err != nil {
			return nil, err
		}
		for _, m := range source.Mappings {
			if m.Stage == nil { // the agents maintain the others
				d.mappings = append(d.mappings, mapping{m.Source, m.NodeTag, m.Cluster, nilIfEmpty(m.Metadata), m.Placed})
			} else {
				d.stages = append(d.stages, mapping{m.Source, m.NodeTag, m.Cluster, m.Metadata, false})
			}
		}
	}
	ingestions, err := c.Ingestions(ctx)
	if err != nil {
		return nil, err
	}
	for _, in := range ingestions {
		d.ingestions = append(d.ingestions, ingestion{Source: in.Source, IngestionSpec: in.IngestionSpec})
	}
	if d.recordedStages, err = c.RecordedStages(ctx); err != nil && !errors.Is(err, wire.ErrNotFound) {
		return nil, err
	}
	if d.queues, err = c.Groups(ctx, ""); err != nil {
		return nil, err
	}
	for _, g := range d.queues.Records {
		if g.Permanent {
			d.groups = append(d.groups, wire.CreateGroup{Name: g.Name, Sources: g.Sources, KeepLast: g.KeepLast, Spread: g.Spread, NodeTag: g.NodeTag, Forward: g.Forward})
		}
	}
	return d, d.readPasswords(ctx, c)
}

func (d *Deployment) readPasswords(ctx context.Context, c *client.Client) (err error) {
	if len(d.storage) == 0 {
		return nil
	}
	if d.password, err = c.Credentials(ctx); errors.Is(err, wire.ErrForbidden) {
		return nil
	} else if err != nil {
		return err
	}
	d.passwords = map[wire.FrameDBID]string{}
	for _, s := range d.storage {
		if s.Status.Phase == wire.PhaseRemoving || s.Layout().IsBucket() {
			continue
		}
		credentials, err := c.CredentialsOf(ctx, s.ID)
		if err != nil {
			return err
		}
		d.passwords[s.ID] = credentials.Password
	}
	return nil
}

// Export returns the manifest of the deployment, and notes for the user. An instance names
// a password file unless it is known to have the deployment's password.
func (d *Deployment) Export() (m *Manifest, notes []string) {
	m = &Manifest{Ingestions: slices.Clone(d.ingestions), Groups: slices.Clone(d.groups)}
	m.RecordedStages = append(m.RecordedStages, d.recordedStages...) // an older apply would refuse even an empty list
	for _, live := range d.mappings {
		m.Mappings = append(m.Mappings, live.inFile())
	}
	for _, c := range d.clusters {
		if c.Status.Phase != wire.PhaseRemoving {
			m.Clusters = append(m.Clusters, clusterOf(c.Name, c.ClusterSpec, c.Metadata))
		}
	}
	for _, s := range d.storage {
		if s.Status.Phase == wire.PhaseRemoving || s.Layout().IsBucket() {
			continue
		}
		entry := storage{ID: s.ID, StorageSpec: normalizeStorage(s.StorageSpec)}
		entry.StorageSize = yamlfile.WithUnit(entry.StorageSize)
		if password, known := d.passwords[s.ID]; !known || password != d.password {
			entry.PasswordFile = "secrets/" + string(s.ID) + ".password"
			note := "storage " + string(s.ID) + ": its password is not exported: write it into " + entry.PasswordFile
			if !known {
				note += ", or delete password_file if it has the deployment's password"
			}
			notes = append(notes, note)
		}
		m.Storage = append(m.Storage, entry)
	}

	var bucketNotes []string
	m.Buckets, bucketNotes = d.exportBuckets()
	m.Links = d.exportLinks()
	return m, slices.Concat(notes, bucketNotes, m.nameCameraFiles())
}
