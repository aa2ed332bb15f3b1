package directoryapi

import (
	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/internal/persistent/dirbucket"
	"github.com/framedb/framedb/internal/persistent/s3url"
)

// findURL is findDirectory for a prefix in S3. It sends no request there. It also returns the URL with its server.
func (s *Service) findURL(text string) (wire.Directory, s3url.URL, error) {
	if s.cfg.Buckets == nil {
		return wire.Directory{}, s3url.URL{}, control.NoOrigins()
	}

	url, err := s3url.Parse(text)
	if err == nil {
		url, err = s.cfg.Buckets.Links().Locate(url)
	}
	if err != nil {
		return wire.Directory{}, url, wire.InField("path", err)
	}

	all := s.cfg.View().PersistentInstances()
	if found, exists := dirbucket.Find(all, "", url.Origin()); exists {
		return found, url, nil
	}

	remedy := "run the job first"
	if other, exists := dirbucket.OnOtherServer(all, url); exists {
		remedy = "for the results from another endpoint, give " + other.Qualified()
	}
	return wire.Directory{}, url, wire.InField("path", wire.Errorf(wire.CodeNotFound, "no job has run on %s at %s: %s", url, url.Server, remedy))
}

// linkURL is linkDirectory for a prefix in S3. The bucket's name does not depend on the agent that is asked.
func (s *Service) linkURL(c *gin.Context, in wire.LinkDirectory) (wire.Directory, error) {
	if in.MovedFrom != "" {
		return wire.Directory{}, wire.InField("moved_from", wire.Errorf(wire.CodeInvalidArgument,
			"results move only between directories: give both jobs the same checkpoint_dir"))
	}

	if err := s.linking.Acquire(c.Request.Context(), 1); err != nil {
		return wire.Directory{}, err
	}
	defer s.linking.Release(1)

	found, url, err := s.findURL(in.Path)
	if wire.CodeOf(err) != wire.CodeNotFound {
		return found, err
	}

	bucket := dirbucket.Name("", url.Origin(), s.isTakenForDirectory)
	_, err = s.cfg.Control.CreateLink(c, bucket, wire.LinkSpec{Folder: dirbucket.Folder, Origin: url.Origin()})
	return wire.Directory{Path: url.String(), Bucket: bucket, Folder: dirbucket.Folder}, err
}
