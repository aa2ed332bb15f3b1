package wire

// Layout says where a persistent instance keeps its data.
type Layout struct {
	Kind LayoutKind
	// HasCopies says that FrameDB keeps three copies of the database, each on another node.
	HasCopies bool
}

// LayoutKind says where the large objects of a persistent instance lie.
type LayoutKind int

const (
	// RowsOnly is an instance that is not a bucket. All its objects are rows of its database.
	RowsOnly LayoutKind = iota
	// FilesUnplaced is a requested bucket whose node the agent has yet to choose. It is never stored.
	FilesUnplaced
	// FilesOnNode is a bucket with its bodies on the disk of Bodies.Node. With HasCopies, it is
	// about to get its members, and then becomes FilesOnMembers.
	FilesOnNode
	// FilesOnMembers is a bucket whose three members each keep all bodies.
	FilesOnMembers
	// FilesInStore is a bucket with its bodies in Bodies.Store.
	FilesInStore
)

// IsBucket reports whether large objects are files. Exactly then, the spec has Bodies.
func (l Layout) IsBucket() bool { return l.Kind != RowsOnly }

// Layout derives the layout from a spec, which need not have its defaults. A spec with both a store
// and a node, which Validate refuses, counts as FilesInStore.
func (s *StorageSpec) Layout() Layout {
	layout := Layout{HasCopies: s.Copies > 1}

	switch {
	case s.Bodies == nil:
		layout.Kind = RowsOnly
	case s.Bodies.Store != "":
		layout.Kind = FilesInStore
	case s.Bodies.Node != "":
		layout.Kind = FilesOnNode
	case layout.HasCopies:
		layout.Kind = FilesOnMembers
	default:
		layout.Kind = FilesUnplaced
	}
	return layout
}
