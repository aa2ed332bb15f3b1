package httpapi

import (
	_ "embed"
	"sync"

	"github.com/gin-gonic/gin"
	"github.com/goccy/go-yaml"
)

// openapiYAML describes every route. A test checks that the document and the route table
// list the same routes.
//
//go:embed openapi.yaml
var openapiYAML []byte

// openapiPage serves the document as JSON. It converts lazily, because most agents never
// get this request.
func openapiPage() handler {
	document := sync.OnceValues(func() ([]byte, error) { return yaml.YAMLToJSON(openapiYAML) })
	return func(*gin.Context) (reply, error) {
		b, err := document()
		return reply{contentType: contentJSON, raw: b}, err
	}
}
