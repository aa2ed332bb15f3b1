// Package manifest describes a deployment's clusters, persistent instances, buckets, links, mappings,
// ingestions, permanent groups and recorded stages in one file, and makes a deployment match such a file.
//
// [Observe] reads the deployment, [Read] reads the file, and [NewPlan] compares them without
// side effects. The API has no transaction over several rows, so NewPlan repeats the agent's
// checks: a bad entry must be found before [Plan.Apply] makes the first change.
// [Plan.Measure] counts the data that the changes would delete; losses.go has the rules.
package manifest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/textfile"
	"github.com/framedb/framedb/internal/lib/yamlfile"
)

// Manifest is the content of a file. Its fields are named as in the API.
type Manifest struct {
	Clusters   []cluster          `json:"clusters,omitempty"`
	Storage    []storage          `json:"storage,omitempty"`
	Buckets    []bucket           `json:"buckets,omitempty"`
	Links      []link             `json:"links,omitempty"`
	Mappings   []mapping          `json:"mappings,omitempty"`
	Ingestions []ingestion        `json:"ingestions,omitempty"`
	Groups     []wire.CreateGroup `json:"groups,omitempty"`

	RecordedStages []wire.RecordedStage `json:"recorded_stages,omitempty"`

	document yamlfile.Document
}

type cluster struct {
	Name    wire.ClusterName `json:"name"`
	NodeTag wire.NodeTag     `json:"node_tag"`
	Node    wire.NodeName    `json:"node,omitempty"`
	wire.UpdateCluster
}

type storage struct {
	ID wire.FrameDBID `json:"framedb_id"`
	wire.StorageSpec
	// PasswordFile is relative to the manifest's directory.
	PasswordFile string `json:"password_file,omitempty"`

	password    string // the content of PasswordFile
	passwordErr error  // why there is none
}

type mapping struct {
	Source wire.SourceID `json:"source_id"`
	// NodeTag defaults to that of the cluster.
	NodeTag wire.NodeTag `json:"node_tag"`
	// Cluster is empty in a file if the mapping is placed.
	Cluster  wire.ClusterName `json:"cluster,omitempty"`
	Metadata json.RawMessage  `json:"metadata,omitempty"`

	placed bool // only for a live mapping, which always has a Cluster
}

// inFile returns a live mapping as a file declares it.
func (m mapping) inFile() mapping {
	if m.placed {
		m.Cluster = ""
		m.placed = false
	}
	return m
}

type ingestion struct {
	Source wire.SourceID `json:"source_id"`
	wire.IngestionSpec
	// CameraFile holds the camera's URL and, on a second line, its login. A third has Record.URL.
	CameraFile string `json:"camera_file,omitempty"`

	cameraErr error // why CameraFile is unusable
}

// Read decodes a manifest and reads the password files that it names, relative to dir.
// [NewPlan] validates the entries and reports unusable password files.
func Read(text []byte, dir string) (*Manifest, error) {
	m := new(Manifest)
	var err error
	if m.document, err = yamlfile.Decode(text, m); err != nil {
		return nil, err
	}
	for i := range m.Storage {
		if s := &m.Storage[i]; s.PasswordFile != "" {
			s.password, s.passwordErr = readPassword(dir, s.PasswordFile)
		}
	}
	for i := range m.Buckets {
		if b := &m.Buckets[i]; b.PasswordFile != "" {
			b.password, b.passwordErr = readPassword(dir, b.PasswordFile)
		}
	}
	for i := range m.Links {
		l := &m.Links[i]
		l.ApplyDefaults()
		if len(l.Exclude) == 0 {
			l.Exclude = nil
		}
	}
	for i := range m.Ingestions {
		if in := &m.Ingestions[i]; in.CameraFile != "" {
			in.cameraErr = in.readCameraFile(dir)
		}
	}
	return m, nil
}

// YAML returns the text that [Read] accepts.
func (m *Manifest) YAML() ([]byte, error) { return yamlfile.Encode(m) }

// maxPasswordFile leaves room for the longest password in UTF-16.
const maxPasswordFile = 4 * wire.MaxPassword

func readPassword(dir, path string) (string, error) {
	password, err := readSecret(dir, path, "one password")
	if err != nil {
		return "", err
	}
	return password, wire.ValidatePassword(password)
}

// readSecret returns the text of a small file that should hold the given kind of secret.
func readSecret(dir, path, kind string) (string, error) {
	if !filepath.IsAbs(path) {
		path = filepath.Join(dir, path)
	}
	info, err := os.Stat(path)
	if errors.Is(err, os.ErrNotExist) {
		return "", missingFile(path)
	}
	if err == nil && (!info.Mode().IsRegular() || info.Size() > max(maxPasswordFile, 4<<10)) {
		return "", fmt.Errorf("%q is not a file with %s", path, kind)
	}
	text, err := textfile.Read(path)
	if err != nil {
		return "", err
	}
	password := strings.TrimSuffix(string(text), "\n")
	if password == "" { // the API would take it to mean the deployment's password
		return "", fmt.Errorf("%q is empty: write the secret into it", path)
	}
	return password, nil
}

// missingFile is the path of a password file that does not exist.
type missingFile string

func (f missingFile) Error() string { return fmt.Sprintf("%q is missing", string(f)) }

// The normalized forms below have their defaults applied, so that entries that mean the same
// are equal.

// spec returns the cluster's spec with its defaults, except that of max_memory.
func (c cluster) spec() wire.ClusterSpec {
	spec := wire.ClusterSpec{NodeTag: c.NodeTag, Node: c.Node, Replicas: 1}
	if c.AcrossNodes != nil && *c.AcrossNodes {
		spec.Replicas = wire.MinAcrossNodes
	}
	c.ApplyTo(&spec)
	if c.Quorum == nil {
		spec.Quorum = spec.Replicas/2 + 1
	}
	spec.ApplyDefaults()
	spec.MaxMemoryDefault = c.MaxMemory == nil
	return spec
}

// clusterOf returns a normalized entry.
func clusterOf(name wire.ClusterName, s wire.ClusterSpec, metadata json.RawMessage) cluster {
	u := wire.UpdateCluster{
		Replicas: &s.Replicas, Quorum: &s.Quorum, EnableMetrics: &s.EnableMetrics, Backup: &s.Backup, MaxMemoryPolicy: &s.MaxMemoryPolicy,
		DownAfter: &s.DownAfter, FailoverTimeout: &s.FailoverTimeout, ParallelSyncs: &s.ParallelSyncs, Metadata: nilIfEmpty(metadata),
	}
	if s.TLS {
		u.TLS = &s.TLS
	}
	if s.RecreateEmpty {
		u.RecreateEmpty = &s.RecreateEmpty
	}
	if s.AcrossNodes {
		u.AcrossNodes = &s.AcrossNodes
	}
	if !s.MaxMemoryDefault {
		u.MaxMemory = &s.MaxMemory
	}
	if !s.Kubernetes.IsZero() {
		u.Kubernetes = &s.Kubernetes
	}
	if len(s.Settings) > 0 {
		u.Settings = map[string]*string{}
	}
	for name, value := range s.Settings {
		u.Settings[name] = &value
	}
	return cluster{name, s.NodeTag, s.Node, u}
}

func normalizeStorage(s wire.StorageSpec) wire.StorageSpec {
	s.ApplyDefaults()
	p := &s.Parameters
	p.PD, p.TiKV, p.TiDB = nilIfEmpty(p.PD), nilIfEmpty(p.TiKV), nilIfEmpty(p.TiDB)
	return s
}

func normalizeGroup(g wire.CreateGroup) wire.CreateGroup {
	g.Sources, g.KeepLast = slices.Compact(slices.Sorted(slices.Values(g.Sources))), cmp.Or(g.KeepLast, 1)
	return g
}

func nilIfEmpty(object json.RawMessage) json.RawMessage {
	if s := string(bytes.TrimSpace(object)); s == "" || s == "null" || s == "{}" {
		return nil
	}
	return object
}

// orEmpty returns {} for nil, which is how an update clears an object.
func orEmpty(object json.RawMessage) json.RawMessage {
	if object == nil {
		return json.RawMessage("{}")
	}
	return object
}
