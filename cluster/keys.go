package cluster

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/retry"
	"github.com/framedb/framedb/internal/text/textfile"
)

const (
	// keyCheck is how often the key file is reloaded. A lower value speeds up each step of a
	// key rotation; a higher one saves work.
	keyCheck = 5 * time.Second
	// maxKeys limits the number of keys, because a packet that cannot be decrypted is tried
	// with every key. A rotation needs two keys.
	maxKeys = 8
)

// keyring keeps memberlist's keys in sync with a file.
type keyring struct {
	file    string
	log     *slog.Logger
	ring    *memberlist.Keyring // nil without a file
	keys    [][]byte            // the keys installed in ring
	failure string              // why the file could not be used when last read
}

func openKeyring(file string, log *slog.Logger) (*keyring, error) {
	k := &keyring{file: file, log: log}
	if file == "" {
		return k, nil
	}
	var err error
	if k.keys, err = readKeys(file); err != nil {
		return nil, wire.InField("key_file", wire.Errorf(wire.CodeInvalidArgument, "%v", err))
	}
	k.ring, err = memberlist.NewKeyring(k.keys, k.keys[0])
	return k, err
}

// keepReloading reloads the file periodically until ctx ends.
func (k *keyring) keepReloading(ctx context.Context) {
	for k.file != "" && retry.Sleep(ctx, keyCheck) {
		k.reload()
	}
}

func (k *keyring) reload() {
	keys, err := readKeys(k.file)
	if err == nil && !slices.EqualFunc(keys, k.keys, bytes.Equal) {
		if err = install(k.ring, keys); err == nil {
			k.keys = keys
			k.log.Info("gossip keys changed", "keys", len(keys))
		}
	}
	failure := ""
	if err != nil {
		failure = err.Error()
		if failure != k.failure {
			k.log.Warn("key file cannot be used: keeping the previous keys", "error", err)
		}
	}
	k.failure = failure
}

// install replaces the keys of ring and makes the first one primary. RemoveKey shifts a
// slice that memberlist reads concurrently, unless it removes the last key. install
// therefore removes keys from the end until no obsolete key remains, then adds the missing
// ones.
func install(ring *memberlist.Keyring, keys [][]byte) error {
	if err := errors.Join(ring.AddKey(keys[0]), ring.UseKey(keys[0])); err != nil {
		return err
	}
	isObsolete := func(key []byte) bool {
		return !slices.ContainsFunc(keys, func(k []byte) bool { return bytes.Equal(k, key) })
	}
	for installed := ring.GetKeys(); slices.ContainsFunc(installed, isObsolete); installed = ring.GetKeys() {
		if err := ring.RemoveKey(installed[len(installed)-1]); err != nil {
			return err
		}
	}
	for _, key := range keys[1:] {
		if err := ring.AddKey(key); err != nil {
			return err
		}
	}
	return nil
}

// readKeys reads one key per line. Its errors never include key material.
func readKeys(file string) ([][]byte, error) {
	b, err := textfile.Read(file)
	if err != nil {
		return nil, err
	}
	var keys [][]byte
	for n, line := range entries(b) {
		key, err := base64.StdEncoding.DecodeString(line)
		if err != nil || memberlist.ValidateKey(key) != nil {
			return nil, fmt.Errorf("%s: line %d: give 16, 24 or 32 bytes in base64, for instance from: head -c 32 /dev/urandom | base64", file, n)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 || len(keys) > maxKeys {
		return nil, fmt.Errorf("%s: it holds %d keys: give 1 to %d, one on each line", file, len(keys), maxKeys)
	}
	return keys, nil
}

// entries yields each line with its 1-based number, skipping blank lines and comments.
func entries(b []byte) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		n := 0
		for line := range strings.Lines(string(b)) {
			n++
			line = strings.TrimSpace(line)
			if line != "" && !strings.HasPrefix(line, "#") && !yield(n, line) {
				return
			}
		}
	}
}
