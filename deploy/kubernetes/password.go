package kubernetes

import (
	"cmp"
	"context"
	"crypto/rand"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/redisacl"
	"github.com/framedb/framedb/deploy/redisconf"
)

// PasswordSecret is the Secret in which agents without a password file share the
// deployment's password, under PasswordKey. Redis and Sentinel also accept the password
// under FormerPasswordKey, if there is one.
const (
	PasswordSecret    = "framedb-password"
	PasswordKey       = "password"
	FormerPasswordKey = "former-password"
	// AppPasswordKey holds the logins of wire.AppUser, as redisacl.ParseApp reads them.
	AppPasswordKey = "app-password"
)

// SharedPassword returns the deployment's password, and the former password if it is still
// accepted. If the Secret does not exist, the first caller creates it with kept as the
// password, or with a random password if kept is empty.
//
// Errors: ErrUnavailable, ErrInvalidArgument (the password is missing or invalid).
func SharedPassword(ctx context.Context, client Client, namespace, kept string) (password, former string, err error) {
	got, err := getOrCreateSecret(ctx, client, namespace, PasswordSecret, map[string][]byte{PasswordKey: []byte(cmp.Or(kept, rand.Text()))})
	if err != nil {
		return "", "", err
	}
	return passwordsOf(got)
}

// passwordsOf reads the Secret.
func passwordsOf(secret *corev1.Secret) (password, former string, err error) {
	password, former = strings.TrimSpace(string(secret.Data[PasswordKey])), strings.TrimSpace(string(secret.Data[FormerPasswordKey]))
	if password == "" {
		return "", "", wire.Errorf(wire.CodeInvalidArgument, "the Secret %s has no key %s: add it, or delete the Secret to have one made", PasswordSecret, PasswordKey)
	}
	for key, value := range map[string]string{PasswordKey: password, FormerPasswordKey: former} {
		if err := redisconf.CheckPassword(value); err != nil && value != "" {
			return "", "", wire.Errorf(wire.CodeInvalidArgument, "the Secret %s, key %s: %s", PasswordSecret, key, wire.AsError(err).Message)
		}
	}
	return password, former, nil
}

// appPasswordsOf returns the passwords of wire.AppUser, or none if the Secret lacks the key.
func appPasswordsOf(secret *corev1.Secret, admin ...string) ([]string, error) {
	text, ok := secret.Data[AppPasswordKey]
	if !ok {
		return nil, nil
	}
	app, err := redisacl.ParseApp(string(text), admin...)
	if err != nil {
		return nil, wire.Errorf(wire.CodeInvalidArgument, "the Secret %s, key %s: %s", PasswordSecret, AppPasswordKey, wire.AsError(err).Message)
	}
	return app, nil
}
