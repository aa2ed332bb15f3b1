package httpapi

import (
	_ "embed"
	"sync"

	"github.com/gin-gonic/gin"
	"github.com/goccy/go-yaml"

	"github.com/framedb/framedb/httpapi/internal/web"
)

// openapiYAML describes every route. A test checks that the document and the route table
// list the same routes.
//
//go:embed openapi.yaml
var openapiYAML []byte

// openapiPage serves the document as JSON. It converts lazily, because most agents never
// get this request.
func openapiPage() web.Handler {
	document := sync.OnceValues(func() ([]byte, error) { return yaml.YAMLToJSON(openapiYAML) })
	return func(*gin.Context) (web.Reply, error) {
		b, err := document()
		return web.Reply{ContentType: web.ContentJSON, Raw: b}, err
	}
}
