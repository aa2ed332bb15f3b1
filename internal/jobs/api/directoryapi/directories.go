package directoryapi

import (
	"path"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/internal/lib/glob"
	"github.com/framedb/framedb/internal/lib/personal"
	"github.com/framedb/framedb/internal/persistent/dirbucket"
	"github.com/framedb/framedb/internal/persistent/s3url"
)

// findDirectory returns the bucket of a directory of this node. If fileID is not empty, the agent must
// see that directory at the path.
//
// Errors: ErrNotFound and ErrInvalidArgument, both with Field "path".
func (s *Service) findDirectory(c *gin.Context, dir, fileID string) (wire.Directory, error) {
	if s3url.Is(dir) {
		found, _, err := s.findURL(dir)
		return found, err
	}
	if err := checkDirectoryPath("path", dir); err != nil {
		return wire.Directory{}, err
	}

	found, link := s.directoryAt(dir)
	if link == nil && fileID != "" && s.cfg.IsPersonal { // so that a program can still choose a temporary agent
		spec := wire.LinkSpec{Folder: dirbucket.Folder, Origin: dir, Node: s.cfg.Node}
		if err := s.checkSameDirectory(c, spec, fileID, s.cfg.Control.IsGranted(c)); err != nil {
			return found, err
		}
	}

	switch {
	case link == nil:
		return found, errNoJobs("path", dir)
	case fileID == "":
		return found, nil
	}
	return found, s.checkSameDirectory(c, link.LinkSpec, fileID, link.GrantedBy == s.cfg.Node)
}

// linkDirectory gives a directory of this node its bucket and its link, unless it has them.
//
// Errors: ErrInvalidArgument; for a move, ErrNotFound and ErrConflict; those of CreateLink.
func (s *Service) linkDirectory(c *gin.Context, in wire.LinkDirectory) (wire.Directory, error) {
	if s3url.Is(in.Path) {
		return s.linkURL(c, in)
	}
	if err := checkDirectoryPath("path", in.Path); err != nil {
		return wire.Directory{}, err
	}

	spec := wire.LinkSpec{Folder: dirbucket.Folder, Origin: in.Path, Node: s.cfg.Node}
	if err := s.checkSameDirectory(c, spec, in.FileID, s.cfg.Buckets != nil && s.cfg.Control.IsGranted(c)); err != nil {
		return wire.Directory{}, err
	}

	// Programs that start together must get one bucket. Only this agent links the directories of its node.
	if err := s.linking.Acquire(c.Request.Context(), 1); err != nil {
		return wire.Directory{}, err
	}
	defer s.linking.Release(1)

	if in.MovedFrom != "" {
		return s.moveDirectory(c, in.MovedFrom, in.Path)
	}
	if found, link := s.directoryAt(in.Path); link != nil {
		return found, nil
	}

	bucket := dirbucket.Name(s.cfg.Node, in.Path, s.isTakenForDirectory)
	s.cfg.Buckets.Links().ScanOnDemand(bucket, in.Files != "")
	_, err := s.cfg.Control.CreateLink(c, bucket, spec)
	return wire.Directory{Path: in.Path, Bucket: bucket, Folder: spec.Folder}, err
}

// checkFiles refuses a pattern that is invalid.
func checkFiles(files string) error {
	if files == "" {
		return nil
	}
	if err := glob.Pattern(files).Check(); err != nil {
		return wire.InField("files", wire.Errorf(wire.CodeInvalidArgument, "%v", err))
	}
	return nil
}

// directoryAt returns a nil link if the directory has no bucket.
func (s *Service) directoryAt(dir string) (wire.Directory, *wire.Link) {
	view := s.cfg.View()
	found, exists := dirbucket.Find(view.PersistentInstances(), s.cfg.Node, dir)
	if !exists {
		return found, nil
	}

	bucket, _ := view.Persistent(found.Bucket)
	return found, dirbucket.LinkOf(bucket)
}

// isTakenForDirectory leaves the name of a bucket without links free. A crash has come between the two.
func (s *Service) isTakenForDirectory(name wire.FrameDBID) bool {
	view := s.cfg.View()
	if p, found := view.Persistent(name); found {
		return !p.Layout().IsBucket() || len(p.Links) > 0 || p.Status.Phase == wire.PhaseRemoving
	}
	return control.IsNameTaken(view, name) || len(view.BucketsOf(name)) > 0
}

// checkSameDirectory keeps a program on another machine, or in a container, from getting other files
// than those that it has named.
func (s *Service) checkSameDirectory(c *gin.Context, spec wire.LinkSpec, fileID string, isGranted bool) error {
	if s.cfg.Buckets == nil {
		return control.NoOrigins()
	}

	const remedy = "Or link the directory as the agent sees it, with framedb bucket link BUCKET/FOLDER/ PATH, and give the job BUCKET/FOLDER/"
	seen, err := s.cfg.Buckets.Links().FileID(c.Request.Context(), spec, isGranted)

	switch {
	case wire.CodeOf(err) == wire.CodeInvalidArgument && !s.cfg.IsPersonal:
		err = wire.Errorf(wire.CodeInvalidArgument, "%s. %s", wire.AsError(err).Message, remedy)
	case err == nil && seen != fileID:
		err = wire.Errorf(wire.CodeInvalidArgument, "the agent of node %s sees another directory at %q than this program does. "+
			"Run the program on that node, outside a container. %s", s.cfg.Node, spec.Origin, remedy)
	}

	if wire.CodeOf(err) != wire.CodeInvalidArgument {
		return err
	}
	if s.cfg.IsPersonal && fileID != "" {
		err = wire.Errorf(wire.CodeInvalidArgument, "%s. %s", wire.AsError(err).Message, personal.OfferOfTemporary)
	}
	return wire.InField("path", err)
}

func checkDirectoryPath(field, dir string) error {
	spec := wire.LinkSpec{Folder: dirbucket.Folder, Origin: dir}
	if !path.IsAbs(dir) || path.Clean(dir) != dir || spec.Validate() != nil {
		return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument,
			"%.200q cannot be linked: give a clean, absolute path of at most %d bytes of printable UTF-8", dir, wire.MaxOrigin))
	}
	return nil
}

func errNoJobs(field, dir string) error {
	return wire.InField(field, wire.Errorf(wire.CodeNotFound,
		"no job has run on %q: if the directory has moved there, framedb job move OLD NEW keeps its results", dir))
}
