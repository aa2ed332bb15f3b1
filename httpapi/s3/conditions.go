package s3

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// matches reports whether a list of ETags contains etag or is "*". Like S3, it accepts
// ETags without quotes.
func matches(list, etag string) bool {
	for tag := range strings.SplitSeq(list, ",") {
		if tag = strings.Trim(strings.TrimPrefix(strings.TrimSpace(tag), "W/"), `"`); tag == etag || tag == "*" {
			return true
		}
	}
	return false
}

// checkRead evaluates the conditions of a read in the order of RFC 9110. Their headers
// begin with prefix. It reports whether the client already has this version.
func checkRead(h http.Header, prefix string, info *objects.Info) (notModified bool, err error) {
	get := func(name string) string { return strings.Join(h[prefix+name], ",") }
	etag, modified := digestsOf(info).etag, modifiedAt(info)
	if list := get("If-Match"); list != "" {
		if !matches(list, etag) {
			return false, preconditionFailed.errorf("the object's ETag is not in %sIf-Match", prefix)
		}
	} else if date := get("If-Unmodified-Since"); date != "" {
		if since, err := http.ParseTime(date); err == nil && modified.After(since) {
			return false, preconditionFailed.errorf("the object is newer than %sIf-Unmodified-Since", prefix)
		}
	}
	if list := get("If-None-Match"); list != "" {
		return matches(list, etag), nil
	}
	if date := get("If-Modified-Since"); date != "" && !info.Foreign { // a foreign value may be of any age
		since, err := http.ParseTime(date)
		return err == nil && !modified.After(since), nil
	}
	return false, nil
}

// writeCondition translates the conditions of a write for the store, which checks them
// atomically with the change. It also checks them now, to spare the client a futile upload.
func writeCondition(ctx context.Context, store *objects.Store, key objects.Key, ifMatch, ifNoneMatch string) (objects.Condition, error) {
	switch {
	case ifMatch == "" && ifNoneMatch == "":
		return objects.Condition{}, nil
	case ifNoneMatch != "" && (ifNoneMatch != "*" || ifMatch != ""):
		return objects.Condition{}, notImplemented.errorf("a write supports either If-Match or If-None-Match: *")
	}

	// A damaged object exists, but its ETag is unknown.
	info, err := store.Stat(ctx, key)
	exists := err == nil || errors.Is(err, wire.ErrCorrupt)

	switch {
	case ifNoneMatch != "" && isMissing(err):
		return objects.Condition{IfAbsent: true}, nil
	case ifNoneMatch != "" && exists:
		return objects.Condition{}, preconditionFailed.errorf("there is an object under this key")
	case ifMatch == "*" && exists:
		return objects.Condition{IfPresent: true}, nil
	case exists && err != nil:
		return objects.Condition{}, preconditionFailed.errorf("the object is damaged, so it has no ETag: send If-Match: *, or no condition")
	case err != nil:
		return objects.Condition{}, err
	case !matches(ifMatch, digestsOf(&info).etag):
		return objects.Condition{}, preconditionFailed.errorf("the object's ETag is not in If-Match")
	}
	return objects.Condition{IfMatch: []objects.Sum{info.Sum}}, nil
}
