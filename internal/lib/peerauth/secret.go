// Package peerauth lets the agents of a deployment recognize each other. They share one [Secret]. The key of
// gossip, the TLS of Raft's [Network] and the [Prover] of REST calls are all derived from it.
package peerauth

import (
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
)

// MinSecretSize is the length in bytes of the shortest secret. A random one of this length cannot be guessed.
const MinSecretSize = 16

// ErrOtherSecret is returned when another agent has proved that it has a different secret.
var ErrOtherSecret = errors.New("the other agent has another secret")

// Secret is what the agents of a deployment share. Printing it shows no key.
type Secret struct {
	// derive is a closure, because fmt and slog would print a field that holds the bytes.
	derive func(purpose string) []byte
}

// GenerateSecret returns the text of a new secret's file.
func GenerateSecret() string { return rand.Text() + rand.Text() + "\n" }

// ParseSecret reads the text of a secret's file. The secret is the first line that is neither blank nor
// a comment. An error quotes nothing of the text.
func ParseSecret(text string) (Secret, error) {
	line := firstEntry(text)
	if len(line) < MinSecretSize {
		return Secret{}, fmt.Errorf("the secret has %d bytes: give one line of at least %d", len(line), MinSecretSize)
	}

	return Secret{derive: func(purpose string) []byte {
		key, err := hkdf.Key(sha256.New, []byte(line), nil, "framedb "+purpose, sha256.Size)
		if err != nil {
			panic(err) // only for a far longer key
		}
		return key
	}}, nil
}

func firstEntry(text string) string {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line != "" && !strings.HasPrefix(line, "#") {
			return line
		}
	}
	return ""
}

// GossipKey returns the key that encrypts gossip.
func (s Secret) GossipKey() []byte { return s.derive("gossip") }

// RedisPassword returns the password of a new deployment. Programs hold it, and it reveals no other key.
func (s Secret) RedisPassword() string { return hex.EncodeToString(s.derive("redis password")[:16]) }
