package storage

import (
	"testing"

	"github.com/framedb/framedb/client/objects"
)

func TestObjectPutComparesMetadata(t *testing.T) {
	viaS3 := objects.Info{Size: 1, ContentType: "binary/octet-stream", User: map[string]string{s3Metadata + "etag": "x"}}
	for i, c := range []struct {
		put  objectPut
		same bool
	}{{objectPut{}, true}, {objectPut{contentType: "text/plain"}, false}, {objectPut{meta: map[string]string{"a": "b"}}, false}, {objectPut{ttl: 1}, false}} {
		if got := c.put.describes(viaS3, source{size: 1}); got != c.same {
			t.Errorf("case %d: %v", i, got)
		}
	}
}
