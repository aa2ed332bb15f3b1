package s3client

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
)

// A bucket with versioning keeps the bytes of a deleted key. We delete no versions, because they
// may be the owner's protection against us. We name the lifecycle rule that does.

const (
	// versionsTimeout limits the questions about a bucket's settings.
	versionsTimeout = 5 * time.Second
	// versionsHold is how long it is believed that a bucket frees its space.
	versionsHold = time.Hour
)

// versions is what a client knows about its bucket's versioning. It is also the client's transport,
// because a key that may not read the settings still sees what a delete does.
type versions struct {
	next http.RoundTripper

	mu          sync.Mutex
	isOn        bool      // guarded by mu
	hasRule     bool      // guarded by mu
	isRuleKnown bool      // guarded by mu
	asked       time.Time // of the last answer; guarded by mu
}

func (v *versions) RoundTrip(r *http.Request) (*http.Response, error) {
	res, err := v.next.RoundTrip(r)

	isKeyDeleted := err == nil && r.Method == http.MethodDelete && r.URL.RawQuery == "" && res.StatusCode == http.StatusNoContent
	if isKeyDeleted {
		// While versioning is suspended, a marker without a version replaces the bytes.
		isKept := res.Header.Get("X-Amz-Delete-Marker") == "true" && res.Header.Get("X-Amz-Version-Id") != "null"

		v.mu.Lock()
		defer v.mu.Unlock()
		v.isOn = v.isOn || isKept
	}
	return res, err
}

// AskVersions renews what VersionsRemedy knows. A server that does not answer changes nothing.
func (c *Client) AskVersions(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, versionsTimeout)
	defer cancel()

	setting, settingErr := c.Core.GetBucketVersioning(ctx, c.Bucket)
	if !c.isAnswer(ctx, settingErr) {
		return
	}

	var rules *lifecycle.Configuration
	var rulesErr error
	if settingErr != nil || setting.Enabled() {
		rules, rulesErr = c.Core.GetBucketLifecycle(ctx, c.Bucket)
	}

	v := c.versions
	v.mu.Lock()
	defer v.mu.Unlock()

	if settingErr == nil {
		v.isOn = setting.Enabled()
	}
	if c.isAnswer(ctx, rulesErr) {
		v.hasRule = rules != nil && slices.ContainsFunc(rules.Rules, c.expiresVersions)
		v.isRuleKnown = rulesErr == nil || minio.ToErrorResponse(rulesErr).Code == "NoSuchLifecycleConfiguration"
	}
	v.asked = time.Now()
}

// isAnswer reports whether asking again would have the same result. A refusal is an answer.
func (c *Client) isAnswer(ctx context.Context, err error) bool {
	isUnsupported := minio.ToErrorResponse(err).StatusCode == http.StatusNotImplemented
	return ctx.Err() == nil && (isUnsupported || !MayPass(c.Fail(ctx, "", err)))
}

// WatchVersions is AskVersions for a caller that comes often. It sends nothing while all is well.
func (c *Client) WatchVersions(ctx context.Context) {
	c.versions.mu.Lock()
	isStale := time.Since(c.versions.asked) > versionsHold
	c.versions.mu.Unlock()

	if isStale || c.VersionsRemedy() != "" {
		c.AskVersions(ctx)
	}
}

// expiresVersions reports whether a rule deletes all former versions below the client's prefix.
func (c *Client) expiresVersions(rule lifecycle.Rule) bool {
	filter, expiry := rule.RuleFilter, rule.NoncurrentVersionExpiration

	isNarrowed := !filter.Tag.IsEmpty() || len(filter.And.Tags) > 0 ||
		max(filter.ObjectSizeLessThan, filter.ObjectSizeGreaterThan, filter.And.ObjectSizeLessThan, filter.And.ObjectSizeGreaterThan) > 0
	covers := strings.HasPrefix(c.Root, rule.Prefix+filter.Prefix+filter.And.Prefix) // a rule has at most one of them

	// Most keys have one version, so a rule that keeps the newest ones frees nothing.
	return rule.Status == "Enabled" && covers && !isNarrowed && !expiry.IsDaysNull() && expiry.NewerNoncurrentVersions == 0
}

// VersionsRemedy names the lifecycle rule that the bucket lacks, if it is known to keep deleted
// objects. Otherwise it returns "". It does no I/O.
func (c *Client) VersionsRemedy() string {
	v := c.versions
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.isOn || v.hasRule {
		return ""
	}

	remedy := fmt.Sprintf(`Add this lifecycle rule to the S3 bucket %s: {"ID": "framedb", "Status": "Enabled", "Filter": {"Prefix": %q}, `+
		`"NoncurrentVersionExpiration": {"NoncurrentDays": 1}, "Expiration": {"ExpiredObjectDeleteMarker": true}}.`, c.Bucket, c.Root)
	if !v.isRuleKnown {
		remedy += " The agent sees the rule only if its key has s3:GetLifecycleConfiguration."
	}
	return remedy
}
