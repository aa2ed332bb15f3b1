package configapi

import (
	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

// Credentials is the only route that returns a password.
func (s *Service) Credentials(c *gin.Context) (web.Reply, error) {
	if !web.Trusted(c.Request) {
		return web.Reply{}, wire.Errorf(wire.CodeForbidden,
			"only root and the agent's own user may read credentials, and only on the agent's unix socket: "+
				"set FRAMEDB_PASSWORD_FILE to a file that holds the password")
	}
	if s.cfg.Web.IsNarrow(c.Request) {
		return web.Reply{}, wire.Errorf(wire.CodeForbidden, "a narrow token gets no password, because a password opens all sources and instances")
	}
	c.Header("Cache-Control", "no-store")
	q, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	if !q.Has("framedb_id") {
		return web.OK(wire.Credentials{Password: s.cfg.Password})
	}
	creds, err := s.credentialsOf(s.cfg.Store.View(), wire.FrameDBID(q.Get("framedb_id")))
	return web.Reply{Body: creds}, err
}

// credentialsOf returns the credentials of one instance.
func (s *Service) credentialsOf(v *state.View, id wire.FrameDBID) (wire.Credentials, error) {
	if err := web.Check("framedb_id", id); err != nil {
		return wire.Credentials{}, err
	}
	p, persistent := v.Persistent(id)
	if !persistent {
		_, err := control.ClusterOf(v, "framedb_id", id)
		return wire.Credentials{Password: s.cfg.Password}, err
	}
	if p.Layout().IsBucket() {
		return wire.Credentials{}, wire.Errorf(wire.CodeForbidden, "%q is a bucket, whose database only agents open: use REST or S3. "+
			"A Go program, framedb export and framedb apply need a version that knows buckets", id)
	}
	creds := wire.Credentials{User: wire.DefaultStorageUser, Database: wire.DefaultDatabase}
	if e := p.External; e != nil {
		creds.User, creds.Database = e.User, e.Database
	}
	passwords := control.StoragePasswords(v, id, s.cfg.Password)
	if creds.Password = passwords[0]; len(passwords) > 1 {
		creds.Former = passwords[1]
	}
	return creds, nil
}
