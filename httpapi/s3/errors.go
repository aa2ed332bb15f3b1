package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// code is one of S3's error codes with its HTTP status.
type code struct {
	name   string
	status int
}

var (
	accessDenied          = code{"AccessDenied", http.StatusForbidden}
	accessForbidden       = code{"AccessForbidden", http.StatusForbidden}
	badDigest             = code{"BadDigest", http.StatusBadRequest}
	bucketAlreadyExists   = code{"BucketAlreadyExists", http.StatusConflict}
	bucketNotEmpty        = code{"BucketNotEmpty", http.StatusConflict}
	entityTooLarge        = code{"EntityTooLarge", http.StatusBadRequest}
	entityTooSmall        = code{"EntityTooSmall", http.StatusBadRequest}
	incompleteBody        = code{"IncompleteBody", http.StatusBadRequest}
	insufficientStorage   = code{"InsufficientStorage", http.StatusInsufficientStorage}
	internalError         = code{"InternalError", http.StatusInternalServerError}
	invalidAccessKeyID    = code{"InvalidAccessKeyId", http.StatusForbidden}
	invalidArgument       = code{"InvalidArgument", http.StatusBadRequest}
	invalidBucketName     = code{"InvalidBucketName", http.StatusBadRequest}
	invalidDigest         = code{"InvalidDigest", http.StatusBadRequest}
	invalidPart           = code{"InvalidPart", http.StatusBadRequest}
	invalidPartOrder      = code{"InvalidPartOrder", http.StatusBadRequest}
	invalidRange          = code{"InvalidRange", http.StatusRequestedRangeNotSatisfiable}
	invalidRequest        = code{"InvalidRequest", http.StatusBadRequest}
	keyTooLong            = code{"KeyTooLongError", http.StatusBadRequest}
	malformedHeader       = code{"AuthorizationHeaderMalformed", http.StatusBadRequest}
	malformedQuery        = code{"AuthorizationQueryParametersError", http.StatusBadRequest}
	malformedTrailer      = code{"MalformedTrailerError", http.StatusBadRequest}
	malformedXML          = code{"MalformedXML", http.StatusBadRequest}
	messageTooLong        = code{"MaxMessageLengthExceeded", http.StatusBadRequest}
	metadataTooLarge      = code{"MetadataTooLarge", http.StatusBadRequest}
	missingContentLength  = code{"MissingContentLength", http.StatusLengthRequired}
	noSuchBucket          = code{"NoSuchBucket", http.StatusNotFound}
	noSuchKey             = code{"NoSuchKey", http.StatusNotFound}
	noSuchLifecycle       = code{"NoSuchLifecycleConfiguration", http.StatusNotFound}
	noSuchUpload          = code{"NoSuchUpload", http.StatusNotFound}
	notImplemented        = code{"NotImplemented", http.StatusNotImplemented}
	operationAborted      = code{"OperationAborted", http.StatusConflict}
	preconditionFailed    = code{"PreconditionFailed", http.StatusPreconditionFailed}
	serviceUnavailable    = code{"ServiceUnavailable", http.StatusServiceUnavailable}
	sha256Mismatch        = code{"XAmzContentSHA256Mismatch", http.StatusBadRequest}
	signatureDoesNotMatch = code{"SignatureDoesNotMatch", http.StatusForbidden}
	slowDown              = code{"SlowDown", http.StatusServiceUnavailable}
	timeTooSkewed         = code{"RequestTimeTooSkewed", http.StatusForbidden}
)

// apiError is an error in S3's terms. It is also the body of an error response.
type apiError struct {
	Code    string
	Message string
	// Clients read these fields of S3's errors. Each belongs to some codes only.
	Resource, BucketName, Key, RangeRequested, ServerTime      string `xml:",omitempty"`
	UploadID                                                   string `xml:"UploadId,omitempty"`
	ActualObjectSize                                           *int64
	MinSizeAllowed, MaxSizeAllowed, MaxAllowedSkewMilliseconds int64 `xml:",omitempty"`

	status int
}

func (e *apiError) Error() string { return e.Code + ": " + e.Message }

func (c code) errorf(format string, args ...any) *apiError {
	return &apiError{Code: c.name, Message: fmt.Sprintf(format, args...), status: c.status}
}

// about names the object in an error that concerns another one than the request's path does.
func about(err error, bucket string, key objects.Key) error {
	e := toAPIError(err)
	if e == nil {
		return err
	}
	e.BucketName, e.Key = web.Clip(bucket), string(key)
	return e
}

// outsideObject returns the error for a range that an object of this size does not have.
func outsideObject(size int64) *apiError {
	e := invalidRange.errorf("the range is outside the object's %d bytes", size)
	e.ActualObjectSize = &size
	return e
}

// afterSuccess returns e for the body of a response that has begun with status 200. Some clients
// take any code there for success except SlowDown and InternalError, and then delete the
// original of a copy.
func (e *apiError) afterSuccess() *apiError {
	known := internalError
	if e.status == http.StatusServiceUnavailable {
		known = slowDown
	}
	if e.Code == known.name {
		return e
	}
	return &apiError{Code: known.name, Message: e.Error(), status: e.status}
}

// toAPIError translates an error of the object store. It returns nil for an error without
// a code, which is a server bug.
func toAPIError(err error) *apiError {
	if e, ok := errors.AsType[*apiError](err); ok {
		return e
	}
	if e, ok := errors.AsType[*wire.Error](err); ok {
		return codeOf(e).errorf("%s", wire.AsError(err).Message)
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return serviceUnavailable.errorf("the request was canceled or timed out; retry it")
	}
	return nil
}

func codeOf(e *wire.Error) code {
	switch e.Code {
	case wire.CodeNotFound:
		if e.Field == "framedb_id" {
			return noSuchBucket
		}
		return noSuchKey
	case wire.CodeInvalidArgument:
		return invalidArgument
	case wire.CodeMalformed:
		return incompleteBody
	case wire.CodeUnauthorized, wire.CodeForbidden:
		return accessDenied
	case wire.CodeConflict:
		return operationAborted
	case wire.CodePrecondition:
		return preconditionFailed
	case wire.CodeRange:
		return invalidRange
	case wire.CodeChecksum:
		return badDigest
	case wire.CodeTooLarge:
		return entityTooLarge
	case wire.CodeOverloaded:
		return slowDown
	case wire.CodeDiskFull:
		return insufficientStorage
	case wire.CodeUnavailable, wire.CodeOutcomeUnknown, wire.CodeNoLeader, wire.CodeTimeout:
		return serviceUnavailable
	}
	return internalError
}

// isMissing reports whether err says that an object does not exist, as opposed to its
// instance.
func isMissing(err error) bool {
	e, ok := errors.AsType[*wire.Error](err)
	return ok && codeOf(e) == noSuchKey
}
