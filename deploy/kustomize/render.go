// Package kustomize holds FrameDB's Kubernetes manifests and renders them with the
// kustomize library, as kubectl apply -k does.
package kustomize

import (
	"embed"
	"encoding/json"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/api/types"
	"sigs.k8s.io/kustomize/kyaml/filesys"

	"github.com/framedb/framedb/client/wire"
)

//go:embed base components overlays
var manifests embed.FS

// Base names the manifests on which all overlays except the examples and removal build.
const Base = "base"

// Image is the placeholder for the user's image in the manifests.
const Image = "framedb:dev"

// Options selects what to render. Empty fields leave the manifests unchanged.
type Options struct {
	// Overlay is one of Overlays; default: Base.
	Overlay string
	// Components lists the components to add to the overlay.
	Components []string
	// Image replaces the placeholder image. Its form is name[:tag][@digest].
	Image string
	// Namespace replaces the agents' namespace in the manifests, or that of the example.
	Namespace string
}

// Overlays returns the names of the overlays, with Base first.
func Overlays() []string { return append([]string{Base}, folders("overlays")...) }

// Components returns the names of the components.
func Components() []string { return folders("components") }

func folders(in string) []string {
	entries, err := manifests.ReadDir(in)
	if err != nil {
		panic(err) // it is embedded
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// Render returns the objects as YAML, in the order of kubectl apply -k.
//
// Errors: ErrInvalidArgument with Field overlay, component, image or namespace.
func Render(o Options) ([]byte, error) {
	k, err := o.kustomization()
	if err != nil {
		return nil, err
	}
	tree, err := load(k, o.Namespace)
	if err != nil {
		return nil, err
	}
	options := krusty.MakeDefaultOptions()
	options.Reorder = krusty.ReorderOptionLegacy // as kubectl does: namespaces first
	objects, err := krusty.MakeKustomizer(options).Run(tree, root)
	if err != nil {
		return nil, fmt.Errorf("render %s: %w", o.Overlay, err)
	}
	return objects.AsYaml()
}

// root is the in-memory directory of the kustomization that refers to the overlay.
const root = "/framedb/own"

func (o *Options) kustomization() (types.Kustomization, error) {
	k := types.Kustomization{TypeMeta: types.TypeMeta{APIVersion: types.KustomizationVersion, Kind: types.KustomizationKind}}
	overlay := path.Join("..", "overlays", o.Overlay)
	if o.Overlay == "" || o.Overlay == Base {
		overlay = path.Join("..", Base)
	}
	if o.Overlay != "" && !slices.Contains(Overlays(), o.Overlay) {
		return k, unknown("overlay", o.Overlay, Overlays())
	}
	k.Resources = []string{overlay}
	for _, c := range o.Components {
		if !slices.Contains(Components(), c) {
			return k, unknown("component", c, Components())
		}
		k.Components = append(k.Components, path.Join("..", "components", c))
	}
	if o.Namespace != "" {
		if err := wire.FrameDBID(o.Namespace).Validate(); err != nil { // IDs and namespaces are both DNS labels
			return k, wire.InField("namespace", wire.Errorf(wire.CodeInvalidArgument, "%q is not a valid namespace: give lower-case letters, digits and '-'", o.Namespace))
		}
	}
	if o.Image != "" {
		image, err := parseImage(o.Image)
		if err != nil {
			return k, err
		}
		k.Images = []types.Image{image}
	}
	return k, nil
}

func unknown(field, value string, known []string) error {
	return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument, "%q is unknown: give one of %s", value, strings.Join(known, ", ")))
}

// imageRef takes name, tag and digest apart: a colon before a slash belongs to
// the registry's port.
var imageRef = regexp.MustCompile(`^((?:[a-zA-Z0-9][a-zA-Z0-9._-]*(?::[0-9]+)?/)?[a-z0-9][a-z0-9._-]*(?:/[a-z0-9][a-z0-9._-]*)*)(?::([A-Za-z0-9_][A-Za-z0-9_.-]{0,127}))?(?:@(sha256:[0-9a-f]{64}))?$`)

func parseImage(s string) (types.Image, error) {
	name, _, _ := strings.Cut(Image, ":")
	m := imageRef.FindStringSubmatch(s)
	if m == nil {
		return types.Image{}, wire.InField("image", wire.Errorf(wire.CodeInvalidArgument, "%q is not an image reference: give name[:tag][@sha256:digest]", s))
	}
	image := types.Image{Name: name, NewName: m[1], NewTag: m[2], Digest: m[3]}
	if image.NewTag == "" && image.Digest == "" {
		image.NewTag = "latest" // Kubernetes' default tag
	}
	return image, nil
}

// ownNamespace matches the agents' namespace in the manifests. Kustomize's namespace field
// would also move the storage namespace.
var ownNamespace = regexp.MustCompile(`(?m)^( *namespace: )framedb(-removal|-example)?$`)

// load puts the manifests and k into memory.
func load(k types.Kustomization, namespace string) (filesys.FileSystem, error) {
	tree := filesys.MakeFsInMemory()
	err := fs.WalkDir(manifests, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := manifests.ReadFile(name)
		if err != nil {
			return err
		}
		if namespace != "" {
			content = ownNamespace.ReplaceAll(content, []byte("${1}"+namespace))
		}
		return tree.WriteFile(path.Join(path.Dir(root), name), content)
	})
	if err != nil {
		return nil, err
	}
	own, err := json.Marshal(k) // JSON is valid YAML
	if err != nil {
		return nil, err
	}
	return tree, tree.WriteFile(path.Join(root, "kustomization.yaml"), own)
}
