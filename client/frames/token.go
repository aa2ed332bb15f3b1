package frames

import (
	"encoding/base64"
	"encoding/binary"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

// TokenLife is how long Redis remembers a token, and so how long a retry is safe.
const TokenLife = 10 * time.Minute

// TokenPrefix is the prefix of the Redis keys that cache the result of a batch for
// [TokenLife]. A hash of the token and the batch follows it. framedb.lua describes the
// value.
const TokenPrefix = "framedb:token:"

// tokenKey returns the Redis key for the result of a decrement, or "" without a token. It
// hashes the token, the groups with their named sizes, and the encoded keys, so that
// different batches with the same token stay distinct. The hash (XXH3-128) is not
// cryptographic.
func tokenKey(token wire.RequestID, groups []batchGroup, keys []byte) string {
	if token == "" {
		return ""
	}
	b := appendText(nil, string(token))
	for _, g := range groups {
		b = binary.AppendUvarint(b, uint64(g.n))
		b = appendKind(b, g.by, g.sizes)
	}
	hash := xxh3.New()
	hash.Write(b)
	hash.Write(keys)
	sum := hash.Sum128().Bytes()
	return TokenPrefix + base64.RawURLEncoding.EncodeToString(sum[:])
}

// tokenKeyOf is tokenKey for the other functions. It hashes all keys and arguments.
func tokenKeyOf(token wire.RequestID, f redismaster.Function, keys, args []string) string {
	if token == "" {
		return ""
	}
	b := appendText(appendText(nil, string(token)), string(f))
	b = binary.AppendUvarint(b, uint64(len(keys)))
	for _, s := range slices.Concat(keys, args) {
		b = appendText(b, s)
	}
	sum := xxh3.Hash128(b).Bytes()
	return TokenPrefix + base64.RawURLEncoding.EncodeToString(sum[:])
}

// appendKind appends an unambiguous encoding of a group's amount and sizes.
func appendKind(b []byte, by int64, sizes []string) []byte {
	b = binary.AppendVarint(b, by)
	b = binary.AppendUvarint(b, uint64(len(sizes)))
	for _, s := range sizes {
		b = appendText(b, s)
	}
	return b
}

func appendText(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}
