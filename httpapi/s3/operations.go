package s3

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/httpapi/web/traffic"
)

// level is what the path of a request names.
type level int

const (
	onService level = iota
	onBucket
	onObject
)

// operation is one call of the S3 API.
type operation struct {
	name   string
	method string
	level  level
	// selector is the query parameter that distinguishes the call from others of its method.
	selector string
	// copies is true for a call that has x-amz-copy-source.
	copies bool
	// parameters are the other query parameters that the call understands.
	parameters []string
	handle     func(*call) error
}

var (
	listParameters    = []string{"prefix", "delimiter", "max-keys", "encoding-type", "marker", "continuation-token", "start-after", "fetch-owner", "metadata"}
	versionParameters = []string{"prefix", "delimiter", "max-keys", "encoding-type", "key-marker", "version-id-marker", "metadata"}
	readParameters    = []string{
		"versionId", "partNumber", "response-cache-control", "response-content-disposition", "response-content-encoding",
		"response-content-language", "response-content-type", "response-expires",
	}
)

// operations lists the supported calls. The first match applies.
var operations = []operation{
	{"ListBuckets", http.MethodGet, onService, "", false, []string{"prefix", "max-buckets", "continuation-token"}, (*call).listBuckets},
	{"HeadBucket", http.MethodHead, onBucket, "", false, nil, (*call).headBucket},
	{"PutBucketLifecycleConfiguration", http.MethodPut, onBucket, "lifecycle", false, nil, (*call).putLifecycle},
	{"GetBucketLifecycleConfiguration", http.MethodGet, onBucket, "lifecycle", false, []string{"withUpdatedAt"}, (*call).getLifecycle},
	{"DeleteBucketLifecycle", http.MethodDelete, onBucket, "lifecycle", false, nil, (*call).deleteLifecycle},
	{"CreateBucket", http.MethodPut, onBucket, "", false, nil, (*call).createBucket},
	{"DeleteBucket", http.MethodDelete, onBucket, "", false, nil, (*call).deleteBucket},
	{"GetBucketLocation", http.MethodGet, onBucket, "location", false, nil, (*call).getBucketLocation},
	{"GetBucketVersioning", http.MethodGet, onBucket, "versioning", false, nil, (*call).getBucketVersioning},
	{"ListObjectVersions", http.MethodGet, onBucket, "versions", false, versionParameters, (*call).listVersions},
	{"ListMultipartUploads", http.MethodGet, onBucket, "uploads", false, []string{"prefix", "delimiter", "max-uploads", "encoding-type", "key-marker", "upload-id-marker"}, (*call).listUploads},
	{"ListObjectsV2", http.MethodGet, onBucket, "list-type", false, listParameters, (*call).listObjectsV2},
	{"ListObjects", http.MethodGet, onBucket, "", false, listParameters, (*call).listObjects},
	{"DeleteObjects", http.MethodPost, onBucket, "delete", false, nil, (*call).deleteObjects},

	{"CreateMultipartUpload", http.MethodPost, onObject, "uploads", false, nil, (*call).createUpload},
	{"UploadPart", http.MethodPut, onObject, "uploadId", false, []string{"partNumber"}, (*call).uploadPart},
	{"UploadPartCopy", http.MethodPut, onObject, "uploadId", true, []string{"partNumber"}, (*call).uploadPartCopy},
	{"ListParts", http.MethodGet, onObject, "uploadId", false, []string{"max-parts", "part-number-marker"}, (*call).listParts},
	{"CompleteMultipartUpload", http.MethodPost, onObject, "uploadId", false, nil, (*call).completeUpload},
	{"AbortMultipartUpload", http.MethodDelete, onObject, "uploadId", false, nil, (*call).abortUpload},

	{"GetObjectTagging", http.MethodGet, onObject, "tagging", false, []string{"versionId"}, (*call).getObjectTagging},
	{"GetObject", http.MethodGet, onObject, "", false, readParameters, (*call).getObject},
	{"HeadObject", http.MethodHead, onObject, "", false, readParameters, (*call).headObject},
	{"PutObject", http.MethodPut, onObject, "", false, nil, (*call).putObject},
	{"CopyObject", http.MethodPut, onObject, "", true, nil, (*call).copyObject},
	{"DeleteObject", http.MethodDelete, onObject, "", false, []string{"versionId"}, (*call).deleteObject},
}

// unsupportedHeaders begin the names of headers that ask for something that FrameDB does
// not do. Ignoring them would break a promise, or turn an append into an overwrite.
var unsupportedHeaders = []string{
	"Content-Range", "X-Amz-Write-Offset-Bytes", "X-Amz-Server-Side-Encryption", "X-Amz-Copy-Source-Server-Side-Encryption",
	"X-Amz-Object-Lock-", "X-Amz-Grant-", "X-Amz-If-Match-", "X-Amz-Website-Redirect-Location",
}

// findOperation returns the call that a request makes, or nil.
func findOperation(r *http.Request, at level, query url.Values) *operation {
	_, copies := r.Header[copySource] // also if it is empty, or the copy would be a put of nothing
	for i := range operations {
		op := &operations[i]
		if op.method == r.Method && op.level == at && op.copies == copies && (op.selector == "" || query.Has(op.selector)) {
			return op
		}
	}
	return nil
}

// role returns the lowest role that may make the call.
func (op *operation) role() web.Role {
	if op.method == http.MethodGet || op.method == http.MethodHead {
		return web.Reader
	}
	if op.selector == "lifecycle" || op.name == "DeleteBucket" {
		return web.Admin
	}
	return web.Writer
}

// countsAs returns the call's name in the metrics of instances.
func (op *operation) countsAs() traffic.Operation {
	switch op.name {
	case "PutObject", "UploadPart":
		return traffic.Put
	case "GetObject":
		return traffic.Get
	case "HeadObject":
		return traffic.Head
	case "ListObjects", "ListObjectsV2", "ListObjectVersions":
		return traffic.List
	case "CopyObject", "UploadPartCopy":
		return traffic.Copy
	case "DeleteObject", "DeleteObjects":
		return traffic.Delete
	}
	return traffic.Other
}

// deletes reports whether the call belongs in the audit log.
func (op *operation) deletes() bool {
	return op.method == http.MethodDelete || op.selector == "delete" || op.role() == web.Admin
}

// checkSupported rejects what the call does not understand. S3 selects most calls by a query
// parameter, so an unknown one may mean another call: PUT key?acl must not write the object.
func (op *operation) checkSupported(h http.Header, query url.Values) error {
	for name := range query {
		if (name == "" || name != op.selector) && !slices.Contains(op.parameters, name) && !isCommonParameter(name) {
			return notImplemented.errorf("FrameDB does not support %s with the parameter %.40q", op.method, name)
		}
	}
	if query.Has("versionId") {
		if err := checkVersion(query.Get("versionId")); err != nil {
			return err
		}
	}
	if op.role() != web.Reader && h.Get("If-Unmodified-Since") != "" {
		return notImplemented.errorf("FrameDB does not support If-Unmodified-Since with %s: use If-Match", op.name)
	}
	for name, values := range h {
		isPrefix := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
		if slices.ContainsFunc(unsupportedHeaders, isPrefix) || name == "X-Amz-Tagging" && values[0] != "" {
			return notImplemented.errorf("FrameDB does not support the header %.80s: leave it out", strings.ToLower(name))
		}
	}
	return nil
}

// isCommonParameter reports whether any call may have the parameter: the name of the call,
// which SDKs add, or a part of a presigned URL.
func isCommonParameter(name string) bool {
	return name == "x-id" || isAmzName(name) || name == "AWSAccessKeyId" || name == "Signature" || name == "Expires"
}

func isAmzName(name string) bool { return strings.HasPrefix(strings.ToLower(name), "x-amz-") }
