package s3client

import (
	"context"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/awschain"
)

const (
	// renewalLead is how long before their end keys are renewed. Keys with less left are renewed at half of that.
	renewalLead = 5 * time.Minute
	// rereadInterval is how long keys from a file are used, before it is read again.
	rereadInterval = 10 * time.Second
	// minRenewalPause keeps many requests from asking a source that fails.
	minRenewalPause = time.Second
	// renewalTimeout is below the time after which a link takes its origin for stalled.
	renewalTimeout = 9 * time.Second
)

// KeySource returns the newest keys, or a *wire.Error. It is not called concurrently.
type KeySource func(context.Context) (awschain.Keys, error)

// renewedKeys keeps the keys of a source in memory. The request that finds them near their end renews them.
type renewedKeys struct {
	source KeySource

	mu sync.Mutex
	// The remaining fields are guarded by mu.
	keys    awschain.Keys
	failure error     // of the last renewal
	asked   time.Time // when that has ended, by the wall clock, which also runs while a laptop sleeps
}

func (r *renewedKeys) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return r.Retrieve()
}

// IsExpired always returns true, so that Retrieve decides for each request.
func (r *renewedKeys) IsExpired() bool { return true }

// Retrieve hides a failed renewal while the previous keys last.
func (r *renewedKeys) Retrieve() (credentials.Value, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.isDueLocked() {
		r.renewLocked()
	}

	keys := r.keys
	switch {
	case r.isUsableLocked():
		return credentials.Value{AccessKeyID: keys.Access, SecretAccessKey: keys.Secret, SessionToken: keys.Token, SignerType: credentials.SignatureV4}, nil
	case r.failure != nil:
		return credentials.Value{}, r.failure
	}
	return credentials.Value{}, wire.InField("credentials", wire.Errorf(wire.CodeForbidden, expiredCredentials))
}

func (r *renewedKeys) isUsableLocked() bool {
	return r.keys.Access != "" && (r.keys.Expires.IsZero() || time.Now().Before(r.keys.Expires))
}

func (r *renewedKeys) isDueLocked() bool {
	age := time.Since(r.asked).Abs() // the clock may have been set back

	switch {
	case age < minRenewalPause:
		return false
	case !r.isUsableLocked():
		return true
	case r.keys.Expires.IsZero():
		return r.keys.IsFromFile && age >= rereadInterval
	}
	return time.Until(r.keys.Expires) <= min(renewalLead, age)
}

func (r *renewedKeys) renewLocked() {
	ctx, cancel := context.WithTimeout(context.Background(), renewalTimeout)
	defer cancel()

	keys, err := r.source(ctx)
	if err == nil {
		r.keys = keys
	}
	r.failure, r.asked = err, time.Now().Round(0)
}
