package httpapi

import (
	_ "embed"
	"encoding/json"
	"sync"

	"github.com/gin-gonic/gin"
	"go.yaml.in/yaml/v3"

	"github.com/framedb/framedb/httpapi/web"
)

// openapiYAML describes every route. A test checks that the document and the route table
// list the same routes.
//
//go:embed openapi.yaml
var openapiYAML []byte

// openapiPage serves the document as JSON. It converts lazily, because most agents never
// get this request.
func openapiPage() web.Handler {
	document := sync.OnceValues(openapiJSON)
	return func(*gin.Context) (web.Reply, error) {
		b, err := document()
		return web.Reply{ContentType: web.ContentJSON, Raw: b}, err
	}
}

func openapiJSON() ([]byte, error) {
	var document map[string]any
	if err := yaml.Unmarshal(openapiYAML, &document); err != nil {
		return nil, err
	}
	return json.Marshal(document)
}
