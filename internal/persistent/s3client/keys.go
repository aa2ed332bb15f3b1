package s3client

import (
	"bytes"
	"fmt"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/framedb/framedb/internal/lib/textfile"
)

const (
	// maxKeyFile has room for a session token.
	maxKeyFile = 16 << 10
	// settleTime is how long changed files must stay the same. The keys of one set are in several
	// files, which nobody can replace at once, and a request with a mixed set fails for good.
	settleTime = time.Second
	// maxSettles limits the wait for files that keep changing.
	maxSettles = 5
)

// keyFiles reads the keys for each request.
type keyFiles struct {
	target Target

	mu   sync.Mutex
	last *keySet // nil before the first request; guarded by mu
}

// keySet is the result of reading the files.
type keySet struct {
	access, secret, token string
	err                   error
}

func (s *keySet) equals(other *keySet) bool {
	return s.access == other.access && s.secret == other.secret && s.token == other.token && fmt.Sprint(s.err) == fmt.Sprint(other.err)
}

func (k *keyFiles) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return k.Retrieve()
}

func (k *keyFiles) Retrieve() (credentials.Value, error) {
	k.mu.Lock()
	defer k.mu.Unlock()

	now := k.read()
	for range maxSettles {
		if k.last == nil || now.equals(k.last) {
			break
		}
		time.Sleep(settleTime)
		k.last, now = now, k.read()
	}
	k.last = now

	if now.err != nil {
		return credentials.Value{}, now.err
	}
	return credentials.Value{AccessKeyID: now.access, SecretAccessKey: now.secret, SessionToken: now.token, SignerType: credentials.SignatureV4}, nil
}

// IsExpired always returns true, so that the S3 client reads the keys for each request.
func (k *keyFiles) IsExpired() bool { return true }

func (k *keyFiles) read() *keySet {
	s := &keySet{}
	if s.access, s.err = readKey("access_key_file", k.target.AccessKeyFile); s.err != nil {
		return s
	}

	s.secret, s.err = readKey("secret_key_file", k.target.SecretKeyFile)
	if s.err == nil && k.target.SessionTokenFile != "" {
		s.token, s.err = readKey("session_token_file", k.target.SessionTokenFile)
	}
	return s
}

func readKey(field, path string) (string, error) {
	data, err := textfile.Read(path)
	if err != nil {
		return "", invalid(field, "%v", err)
	}
	word := bytes.TrimSpace(data)
	if len(data) > maxKeyFile || len(word) == 0 || bytes.ContainsFunc(word, notInKey) {
		return "", invalid(field, "%s does not hold one word of printable ASCII", path)
	}
	return string(word), nil
}

func notInKey(r rune) bool { return r <= ' ' || r > '~' }
