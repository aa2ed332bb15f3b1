package manifest

import (
	"cmp"
	"reflect"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/units"
	"github.com/framedb/framedb/internal/lib/yamlfile"
)

// bucket is one bucket or a whole set. It has no identity, so that a file can create it again.
type bucket struct {
	Name    wire.FrameDBID `json:"name"`
	NodeTag wire.NodeTag   `json:"node_tag,omitempty"`
	// Node and the name of an external database are the agent's choice if they are empty.
	Node     wire.NodeName         `json:"node,omitempty"`
	EachNode bool                  `json:"each_node,omitempty"`
	Store    string                `json:"store,omitempty"`
	Size     string                `json:"size,omitempty"`
	Copies   int                   `json:"copies,omitempty"`
	External *wire.ExternalStorage `json:"external,omitempty"`
	Backup   *wire.BackupPlan      `json:"backup,omitempty"`
	// Expire has the age of each folder's rule, such as 7d.
	Expire map[string]string `json:"expire,omitempty"`
	// PasswordFile is relative to the manifest's directory.
	PasswordFile string `json:"password_file,omitempty"`

	// These fields configure the database that keeps the names.

	Engine      wire.Engine            `json:"engine,omitempty"`
	StorageSize string                 `json:"storage_size,omitempty"`
	Replicas    wire.StorageReplicas   `json:"replicas,omitzero"`
	Parameters  wire.StorageParameters `json:"parameters,omitzero"`
	Kubernetes  wire.StoragePods       `json:"kubernetes,omitzero"`

	password    string // the content of PasswordFile
	passwordErr error  // why there is none
}

// hasTiDBFields reports whether the entry asks for TiDB on Kubernetes, unless it names an engine.
func (b *bucket) hasTiDBFields() bool {
	spec := wire.StorageSpec{StorageSize: b.StorageSize, Replicas: b.Replicas, Parameters: b.Parameters, Kubernetes: b.Kubernetes}
	return spec.HasTiDBFields() && b.Copies <= 1
}

// impliedEngine returns the engine that a new bucket gets on Kubernetes if the entry names none.
func (b *bucket) impliedEngine() wire.Engine {
	if b.hasTiDBFields() {
		return wire.EngineTiDB
	}
	return wire.EngineMariaDB
}

// engineOf returns the engine of a live bucket that has a database of its own on Kubernetes.
func engineOf(bodies *wire.Bodies) wire.Engine { return cmp.Or(bodies.Engine, wire.EngineTiDB) }

// instance returns the entry's bucket on a node, with its defaults.
func (b *bucket) instance(id wire.FrameDBID, node wire.NodeName) storage {
	bodies := &wire.Bodies{Node: node, Store: b.Store, Engine: b.Engine}
	if b.Size != "none" && b.Size != "0" {
		bodies.Size = units.Quantity(b.Size)
	}
	if b.EachNode {
		bodies.Set = b.Name
	}
	bodies.Expire, _ = b.rules() // validate reports the error

	spec := normalizeStorage(wire.StorageSpec{
		NodeTag: b.NodeTag, Bodies: bodies, External: b.External, Backup: b.Backup, Exclusive: true, Copies: b.Copies,
		StorageSize: b.StorageSize, Replicas: b.Replicas, Parameters: b.Parameters, Kubernetes: b.Kubernetes,
	})
	return storage{ID: id, StorageSpec: spec, PasswordFile: b.PasswordFile, password: b.password, passwordErr: b.passwordErr}
}

// bucketOf returns the entry of a live bucket, or of its set. It omits the defaults, and the node,
// which another deployment may lack.
func bucketOf(p *wire.PersistentInstance) bucket {
	spec, bodies := normalizeStorage(p.StorageSpec), p.Bodies
	b := bucket{
		Name: cmp.Or(bodies.Set, p.ID), NodeTag: spec.NodeTag, EachNode: bodies.Set != "", Store: bodies.Store, Size: yamlfile.WithUnit(bodies.Size),
		External: spec.External, Backup: spec.Backup, Parameters: spec.Parameters, Kubernetes: spec.Kubernetes, Copies: spec.Copies,
	}

	b.Expire = agesOf(bodies.Expire)

	defaults := normalizeStorage(wire.StorageSpec{})
	if spec.StorageSize != defaults.StorageSize {
		b.StorageSize = yamlfile.WithUnit(spec.StorageSize)
	}
	if spec.Replicas != defaults.Replicas {
		b.Replicas = spec.Replicas
	}

	if b.External != nil {
		b.PasswordFile = "secrets/" + string(b.Name) + ".password"
		if b.EachNode || strings.HasSuffix(b.External.Database, "_"+bodies.Identity) {
			b.External.Database = "" // normalizeStorage has made a copy
		}
	}
	return b
}

// exportBuckets returns an entry for each bucket and each set, and notes for the user.
func (d *Deployment) exportBuckets() (entries []bucket, notes []string) {
	exported := map[wire.FrameDBID]bucket{}
	for i := range d.storage {
		p := &d.storage[i]
		if !p.Layout().IsBucket() || p.Status.Phase == wire.PhaseRemoving {
			continue
		}

		b := bucketOf(p)
		if engine := engineOf(p.Bodies); d.driver == "kubernetes" && p.External == nil && engine != b.impliedEngine() {
			b.Engine = engine
		}

		if first, isKnown := exported[b.Name]; isKnown {
			if !reflect.DeepEqual(first, b) {
				notes = append(notes, "bucket "+string(p.ID)+": its settings differ from the exported ones of "+string(b.Name)+", which apply gives to all members")
			}
			continue
		}

		exported[b.Name] = b
		entries = append(entries, b)
		if b.PasswordFile != "" {
			notes = append(notes, "bucket "+string(b.Name)+": its password is not exported: write it into "+b.PasswordFile+
				", or delete password_file if it has the deployment's password")
		}
	}
	return entries, notes
}

// kindOf tells buckets from other persistent instances.
func kindOf(p *wire.PersistentInstance) Kind {
	if p.Layout().IsBucket() {
		return KindBucket
	}
	return KindStorage
}
