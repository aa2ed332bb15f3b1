package s3client

import (
	"crypto/tls"
	"errors"
	"net/http"

	"github.com/minio/minio-go/v7"

	"github.com/framedb/framedb/client/wire"
)

// The rights that a key needs. Without s3:ListBucket, AWS answers for a missing key as for a forbidden one.
const (
	readerRights = "s3:ListBucket on the bucket, and s3:GetObject on its objects"
	writerRights = "s3:ListBucket on the bucket, and s3:GetObject, s3:PutObject, s3:DeleteObject and s3:AbortMultipartUpload on its objects"
)

// fault is the translation of an S3 error code.
type fault struct {
	code    wire.Code
	field   string // the field of Target to check
	message string
}

// faults translates known error codes; byStatus handles the rest. Only NoSuchKey means
// that an object is missing, because servers also use 404 for other errors.
var faults = map[string]fault{
	"InvalidAccessKeyId":           {wire.CodeForbidden, "access_key_file", "S3 does not know this access key; a temporary one needs session_token_file"},
	"XAdminUserNotFound":           {wire.CodeForbidden, "access_key_file", "S3 does not know this access key"}, // versitygw
	"SignatureDoesNotMatch":        {wire.CodeForbidden, "secret_key_file", "the secret key does not match the access key"},
	"ExpiredToken":                 {wire.CodeForbidden, "session_token_file", "the temporary keys have expired: write new ones into their files"},
	"TokenRefreshRequired":         {wire.CodeForbidden, "session_token_file", "the temporary keys have expired: write new ones into their files"},
	"InvalidToken":                 {wire.CodeForbidden, "session_token_file", "the session token does not match the access key"},
	"InvalidTokenId":               {wire.CodeForbidden, "session_token_file", "the session token does not match the access key"}, // MinIO
	"AccessDenied":                 {wire.CodeForbidden, "access_key_file", "this access key lacks permission"},
	"AllAccessDisabled":            {wire.CodeForbidden, "bucket", "S3 has disabled this bucket"},
	"NoSuchBucket":                 {wire.CodeNotFound, "bucket", "the bucket does not exist: create it first"},
	"InvalidBucketName":            {wire.CodeInvalidArgument, "bucket", "S3 refuses the name of this bucket"},
	"NoSuchKey":                    {wire.CodeNotFound, "", "the key does not exist"},
	"PreconditionFailed":           {wire.CodePrecondition, "", "the key already exists"},
	"ConditionalRequestConflict":   {wire.CodeUnavailable, "endpoint", "concurrent requests for this key conflict"},
	"OperationAborted":             {wire.CodeUnavailable, "endpoint", "concurrent requests for this key conflict"},
	"AuthorizationHeaderMalformed": {wire.CodeInvalidArgument, "region", "the bucket is in another region"},
	"PermanentRedirect":            {wire.CodeInvalidArgument, "endpoint", "the bucket is at another endpoint"},
	"RequestTimeTooSkewed":         {wire.CodeUnavailable, "endpoint", "the clocks of this machine and of S3 differ too much: set them by NTP"},
	"InsufficientStorage":          {wire.CodeDiskFull, "endpoint", "no space is left at the S3 server"},
	"XMinioStorageFull":            {wire.CodeDiskFull, "endpoint", "no space is left at the S3 server"},
	"QuotaExceeded":                {wire.CodeDiskFull, "bucket", "the quota of the bucket is used up"},
	"XAmzContentSHA256Mismatch":    {wire.CodeChecksum, "", "the upload to S3 was damaged in transit"},
	"BadDigest":                    {wire.CodeChecksum, "", "the upload to S3 was damaged in transit"},
	"SlowDown":                     {wire.CodeOverloaded, "endpoint", "S3 asks for fewer requests"},
	"InternalError":                {wire.CodeUnavailable, "endpoint", "S3 failed"},
	"RequestTimeout":               {wire.CodeUnavailable, "endpoint", "a request did not reach S3 in time"},
	"IncompleteBody":               {wire.CodeUnavailable, "endpoint", "only a part of a request has reached S3"},
	"NoSuchUpload":                 {wire.CodeUnavailable, "endpoint", "S3 does not know the upload that it has begun"},
	"Throttling":                   {wire.CodeOverloaded, "endpoint", "S3 asks for fewer requests"},
	"RequestLimitExceeded":         {wire.CodeOverloaded, "endpoint", "S3 asks for fewer requests"},

	"XMinioAdminBucketQuotaExceeded": {wire.CodeDiskFull, "bucket", "the quota of the bucket is used up"},
}

// The faults of a request without a response.
var (
	noAnswer        = fault{wire.CodeUnavailable, "endpoint", "S3 does not answer"}
	plainHTTP       = fault{wire.CodeUnavailable, "endpoint", "S3 answers in plain HTTP: set insecure to true, or give its port for HTTPS"}
	untrustedServer = fault{wire.CodeUnavailable, "ca_file", "the certificate of the S3 server is not trusted"}
)

func byStatus(status int) fault {
	switch {
	case status == http.StatusInsufficientStorage:
		return faults["InsufficientStorage"]
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		return faults["AccessDenied"]
	case status == http.StatusPreconditionFailed:
		return faults["PreconditionFailed"]
	case status == http.StatusTooManyRequests, status == http.StatusServiceUnavailable:
		return faults["SlowDown"]
	case status == http.StatusRequestTimeout, status == 499: // nginx's status for a request that was given up
		return faults["RequestTimeout"]
	case status >= 500, status == http.StatusOK: // a slow request gets its status before its result
		return faults["InternalError"]
	}
	return fault{wire.CodeInvalidArgument, "endpoint", "S3 refused; is the endpoint an S3 server?"}
}

// translate assigns a code to an error of the S3 client. Such errors contain bucket names
// and keys, but never a secret.
func (c *Client) translate(key string, err error) error {
	var res minio.ErrorResponse
	var untrusted *tls.CertificateVerificationError
	f := noAnswer
	switch {
	case c.otherRegion(err) != "":
		f = c.wrongRegion(c.otherRegion(err))
	case errors.As(err, &res) && res.StatusCode != 0:
		known, ok := faults[res.Code]
		isGuessed := res.Code == minio.NoSuchKey && res.XMLName.Local == "" // from a bare 404, as a proxy sends
		if f = known; !ok || isGuessed {
			f = byStatus(res.StatusCode)
		}
	case errors.Is(err, http.ErrSchemeMismatch):
		f = plainHTTP
	case errors.As(err, &untrusted):
		f = untrustedServer
	}
	f = c.withRemedy(f)

	e := wire.Errorf(f.code, "%s (bucket %q, key %q: %v)", f.message, c.Bucket, key, err)
	if f.field == "" {
		return e
	}
	return wire.InField(f.field, e)
}
