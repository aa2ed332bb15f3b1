package control

import (
	"net/http"
	"net/url"
	"slices"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
)

// AddBackupsOfOtherNodes appends the backups that other agents have at a target, and that list lacks.
// Any agent may make a backup, and the nodes need not share the target's directory.
//
// Errors: ErrConflict if a node cannot tell. A retry would only wait for that node.
func (s *Service) AddBackupsOfOtherNodes(c *gin.Context, id wire.FrameDBID, target wire.BackupTargetName, list []wire.Backup) ([]wire.Backup, error) {
	uri := "/v1/framedbs/" + url.PathEscape(string(id)) + "/backups?target=" + url.QueryEscape(string(target))

	for _, node := range s.cfg.Store.View().Nodes() {
		if node.Name == s.cfg.Node {
			continue
		}

		theirs, err := s.backupsOn(c, node.Name, uri)
		if err != nil {
			return nil, wire.Errorf(wire.CodeConflict, "node %s may have further backups in its directory (%s)", node.Name, wire.AsError(err).Message)
		}

		for _, b := range theirs {
			isSame := func(known wire.Backup) bool {
				return known.FrameDB == b.FrameDB && known.Name == b.Name && known.Created.Equal(b.Created)
			}
			if !slices.ContainsFunc(list, isSame) {
				b.Node = node.Name
				list = append(list, b)
			}
		}
	}
	return list, nil
}

// backupsOn returns no backups for an agent that lacks the target.
func (s *Service) backupsOn(c *gin.Context, node wire.NodeName, uri string) (list []wire.Backup, err error) {
	if !s.Alive(node) {
		return nil, wire.Errorf(wire.CodeUnavailable, "it is down")
	}

	err = s.forward(c.Request, node, http.MethodGet, uri, nil, &list)
	if wire.CodeOf(err) == wire.CodeNotFound && wire.AsError(err).Field == "target" {
		return nil, nil
	}
	return list, err
}
