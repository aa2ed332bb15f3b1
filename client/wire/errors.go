package wire

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// Code identifies a kind of error in the API. Codes are never renamed or removed.
type Code string

// The error codes and their HTTP statuses.
const (
	CodeInvalidArgument Code = "invalid_argument"   // 400: a value breaks a rule; Field names it
	CodeMissingField    Code = "missing_field"      // 400: a required field is absent; Field names it
	CodeUnknownField    Code = "unknown_field"      // 400: the v1 API does not know the field; Field names it
	CodeMalformed       Code = "malformed"          // 400: the body is empty, is not JSON, or has trailing data
	CodeUnauthorized    Code = "unauthorized"       // 401: the API token is missing or unknown
	CodeForbidden       Code = "forbidden"          // 403: the caller lacks permission
	CodeNotFound        Code = "not_found"          // 404: no such cluster, instance, mapping, node, frame or route
	CodeMethod          Code = "method_not_allowed" // 405
	CodeAlreadyExists   Code = "already_exists"     // 409: the name or pair is taken
	CodeConflict        Code = "conflict"           // 409: the resource's state forbids the operation
	CodeNoLiveNode      Code = "no_live_node"       // 409: no live node carries the node tag
	CodeNoCluster       Code = "no_cluster"         // 409: no cluster on the node tag can take the source
	CodeTooLarge        Code = "too_large"          // 413
	CodeOverloaded      Code = "overloaded"         // 429: try again after RetryAfter
	CodeInternal        Code = "internal"           // 500: a fault in FrameDB; see the agent's log
	CodeNoLeader        Code = "no_leader"          // 503: there is no Raft leader; nothing was changed
	CodeOutcomeUnknown  Code = "outcome_unknown"    // 503: the change may or may not have been applied; retry with the same request ID
	CodeUnavailable     Code = "unavailable"        // 503: a backend (Redis, Sentinel, TiDB) is unreachable
	CodeDiskFull        Code = "disk_full"          // 507: no space left at the data directory
	CodeTimeout         Code = "timeout"            // 504: the caller's deadline passed first

	CodeOperatorMissing Code = "operator_missing" // 503: the Kubernetes cluster has no TiDB Operator v2

	CodePrecondition Code = "precondition_failed"   // 412: if-match or if-absent does not hold; nothing was changed
	CodeRange        Code = "range_not_satisfiable" // 416: no byte of the object lies in the range
	CodeChecksum     Code = "checksum_mismatch"     // 400: the data does not match the caller's checksum; nothing was changed
	CodeCorrupt      Code = "corrupt"               // 500: the stored data is damaged; none of it was delivered as valid

	CodeWrongDeployment Code = "wrong_deployment" // 421: the agent belongs to another deployment; nothing was changed
)

// HTTPStatus returns the HTTP status for the code.
func (c Code) HTTPStatus() int {
	switch c {
	case CodeInvalidArgument, CodeMissingField, CodeUnknownField, CodeMalformed, CodeChecksum:
		return http.StatusBadRequest
	case CodeUnauthorized:
		return http.StatusUnauthorized
	case CodeForbidden:
		return http.StatusForbidden
	case CodeNotFound:
		return http.StatusNotFound
	case CodeMethod:
		return http.StatusMethodNotAllowed
	case CodeAlreadyExists, CodeConflict, CodeNoLiveNode, CodeNoCluster:
		return http.StatusConflict
	case CodePrecondition:
		return http.StatusPreconditionFailed
	case CodeRange:
		return http.StatusRequestedRangeNotSatisfiable
	case CodeWrongDeployment:
		return http.StatusMisdirectedRequest
	case CodeTooLarge:
		return http.StatusRequestEntityTooLarge
	case CodeOverloaded:
		return http.StatusTooManyRequests
	case CodeNoLeader, CodeOutcomeUnknown, CodeUnavailable, CodeOperatorMissing:
		return http.StatusServiceUnavailable
	case CodeDiskFull:
		return http.StatusInsufficientStorage
	case CodeTimeout:
		return http.StatusGatewayTimeout
	default:
		return http.StatusInternalServerError
	}
}

// Error is an error with a code, which is preserved across packages and processes.
// errors.Is compares only the codes:
//
//	errors.Is(err, wire.ErrNotFound)
type Error struct {
	Code    Code   `json:"code"`
	Message string `json:"message"`
	// Field is the request field at fault, as the caller spelled it; empty
	// when no single field is.
	Field string `json:"field,omitempty"`
	// RetryAfter is how long the caller should wait before retrying, or zero. It is sent in
	// [Failure] and, rounded up to seconds, in the Retry-After header.
	RetryAfter time.Duration `json:"-"`
}

// Sentinel errors for errors.Is. See [Code] for their meanings.
var (
	ErrInvalidArgument = &Error{Code: CodeInvalidArgument}
	ErrNotFound        = &Error{Code: CodeNotFound}
	ErrAlreadyExists   = &Error{Code: CodeAlreadyExists}
	ErrConflict        = &Error{Code: CodeConflict}
	ErrNoLiveNode      = &Error{Code: CodeNoLiveNode}
	ErrNoCluster       = &Error{Code: CodeNoCluster}
	ErrUnauthorized    = &Error{Code: CodeUnauthorized}
	ErrForbidden       = &Error{Code: CodeForbidden}
	ErrTooLarge        = &Error{Code: CodeTooLarge}
	ErrOverloaded      = &Error{Code: CodeOverloaded}
	ErrNoLeader        = &Error{Code: CodeNoLeader}
	ErrOutcomeUnknown  = &Error{Code: CodeOutcomeUnknown}
	ErrUnavailable     = &Error{Code: CodeUnavailable}
	ErrOperatorMissing = &Error{Code: CodeOperatorMissing}
	ErrDiskFull        = &Error{Code: CodeDiskFull}
	ErrTimeout         = &Error{Code: CodeTimeout}
	ErrPrecondition    = &Error{Code: CodePrecondition}
	ErrRange           = &Error{Code: CodeRange}
	ErrChecksum        = &Error{Code: CodeChecksum}
	ErrCorrupt         = &Error{Code: CodeCorrupt}
)

// Error returns the message, or the code if the message is empty.
func (e *Error) Error() string {
	if e.Message == "" {
		return string(e.Code)
	}
	return e.Message
}

// Is reports whether target is a *Error with the same code.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Code == e.Code
}

// Errorf returns an Error with the code and a formatted message.
func Errorf(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// InField returns a copy of err with Field set. An error without a code becomes an invalid
// argument. The message is prefixed with the field unless it already starts with it, as
// "node tag ..." does for node_tag.
func InField(field string, err error) *Error {
	e := *AsError(err)
	if e.Code == CodeInternal {
		e.Code = CodeInvalidArgument
	}
	e.Field = field
	if !hasPrefixFold(e.Message, strings.ReplaceAll(field, "_", " ")+" ") {
		e.Message = field + ": " + e.Message
	}
	return &e
}

// hasPrefixFold is a case-insensitive strings.HasPrefix.
func hasPrefixFold(s, prefix string) bool {
	return len(s) >= len(prefix) && strings.EqualFold(s[:len(prefix)], prefix)
}

// AsError finds the Error in err's chain; anything else becomes CodeInternal
// with err's text. It returns nil for nil.
func AsError(err error) *Error {
	if err == nil {
		return nil
	}
	var e *Error
	if errors.As(err, &e) {
		if full := err.Error(); full != e.Message {
			c := *e
			c.Message = full
			return &c
		}
		return e
	}
	return &Error{Code: CodeInternal, Message: err.Error()}
}

// CodeOf returns the code of err: "" for nil, and CodeInternal if err has no code.
func CodeOf(err error) Code {
	if err == nil {
		return ""
	}
	return AsError(err).Code
}
