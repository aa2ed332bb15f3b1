package s3client

import (
	"encoding/xml"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/framedb/framedb/client/wire"
)

// TestS3ErrorsAreTranslated covers the error responses of various S3 servers.
func TestS3ErrorsAreTranslated(t *testing.T) {
	b := &Client{Bucket: "b"}
	for _, c := range []struct {
		status int
		s3     string
		code   wire.Code
		field  string
	}{
		{403, "InvalidAccessKeyId", wire.CodeForbidden, "access_key_file"},
		{404, "XAdminUserNotFound", wire.CodeForbidden, "access_key_file"},
		{403, "SignatureDoesNotMatch", wire.CodeForbidden, "secret_key_file"},
		{403, "SomethingNew", wire.CodeForbidden, "access_key_file"},
		{404, "NoSuchKey", wire.CodeNotFound, ""},
		{404, "NoSuchBucket", wire.CodeNotFound, "bucket"},
		{404, "SomethingNew", wire.CodeInvalidArgument, "endpoint"}, // must not mean that the key is missing
		{409, "ConditionalRequestConflict", wire.CodeUnavailable, "endpoint"},
		{412, "", wire.CodePrecondition, ""},
		{503, "", wire.CodeOverloaded, "endpoint"},
		{507, "", wire.CodeDiskFull, "endpoint"},
		{502, "", wire.CodeUnavailable, "endpoint"},
	} {
		err := b.translate("k", minio.ErrorResponse{XMLName: xml.Name{Local: "Error"}, StatusCode: c.status, Code: c.s3})
		if wire.CodeOf(err) != c.code || wire.AsError(err).Field != c.field {
			t.Errorf("%d %s: %v", c.status, c.s3, err)
		}
	}
	if err := b.translate("k", errors.New(http.ErrHandlerTimeout.Error())); wire.CodeOf(err) != wire.CodeUnavailable {
		t.Errorf("no answer: %v", err)
	}
}

func TestServerWithoutTLSNamesTheSettingInsecure(t *testing.T) {
	err := (&Client{Bucket: "b"}).translate("k", &url.Error{Op: "Get", Err: http.ErrSchemeMismatch})
	if got := wire.AsError(err); got.Field != "endpoint" || !strings.Contains(got.Message, "set insecure to true") {
		t.Errorf("got %v, want the field endpoint, and insecure as the remedy", err)
	}
}
