package config

import (
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"

	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/kubernetes"
	"github.com/framedb/framedb/deploy/redisacl"
	"github.com/framedb/framedb/deploy/redisconf"
	"github.com/framedb/framedb/internal/lib/certs"
	"github.com/framedb/framedb/internal/lib/peerauth"
	"github.com/framedb/framedb/internal/lib/shell"
	"github.com/framedb/framedb/internal/lib/textfile"
)

// HasOwnSecretFile reports whether secret_file is the default, which the agent may write.
func HasOwnSecretFile(c *Config) bool {
	return c.SecretFile == filepath.Join(c.DataDir, datadir.SecretFile)
}

// ReadSecret returns the secret in secret_file.
//
// Errors: ErrNotFound, ErrInvalidArgument.
func ReadSecret(c *Config) (peerauth.Secret, error) {
	text, err := textfile.Read(c.SecretFile)
	if errors.Is(err, fs.ErrNotExist) {
		return peerauth.Secret{}, wire.Errorf(wire.CodeNotFound,
			"%s is missing, and all agents of a deployment need the same one. Copy it from an agent that has it. "+
				"If none has it yet, run this as the agent's user, and copy the file to the others: (umask 077; head -c 32 /dev/urandom | base64 > %s)",
			c.SecretFile, shell.Join(c.SecretFile))
	}
	if err != nil {
		return peerauth.Secret{}, wire.Errorf(wire.CodeInvalidArgument, "%v: give the file to the agent's user, as one line of text", err)
	}

	secret, err := peerauth.ParseSecret(string(text))
	if err != nil {
		return peerauth.Secret{}, wire.Errorf(wire.CodeInvalidArgument, "%s: %v, such as from: head -c 32 /dev/urandom | base64", c.SecretFile, err)
	}
	return secret, nil
}

// checkSecret skips the default file. Only a starting agent knows whether it may create that.
func (c *Config) checkSecret() error {
	if c.SecretFile == "" || HasOwnSecretFile(c) {
		return nil
	}

	if _, err := ReadSecret(c); err != nil {
		return wire.Errorf(wire.CodeInvalidArgument, "%s", wire.AsError(err).Message)
	}
	return nil
}

// ReadPasswords returns the passwords in the three password files. It returns none
// if only password_file is configured: then the agent reads that file once, at start.
func ReadPasswords(c *Config) (p redisacl.Passwords, err error) {
	if c.FormerPasswordFile == "" && c.AppPasswordFile == "" {
		return p, nil
	}
	generated := c.PasswordFile == filepath.Join(c.DataDir, datadir.PasswordFile)
	if generated && c.Driver == KubernetesDriver {
		return p, wire.InField("password_file", wire.Errorf(wire.CodeInvalidArgument,
			"former_password_file and app_password_file need it: set it, or use the keys %s and %s of the Secret %s instead",
			kubernetes.FormerPasswordKey, kubernetes.AppPasswordKey, kubernetes.PasswordSecret))
	}
	for _, f := range []struct {
		key, path string
		optional  bool
	}{{"password_file", c.PasswordFile, generated}, {"former_password_file", c.FormerPasswordFile, true}} {
		text, err := textfile.Read(f.path)
		if f.optional && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return p, wire.InField(f.key, asInvalid(err))
		}
		password := strings.TrimSpace(string(text))
		if err := redisconf.CheckPassword(password); err != nil {
			return p, wire.InField(f.key, err)
		}
		p.Admin = append(p.Admin, password)
	}
	if c.AppPasswordFile == "" {
		return p, nil
	}
	text, err := textfile.Read(c.AppPasswordFile)
	if err != nil {
		return p, wire.InField("app_password_file", asInvalid(err))
	}
	if p.App, err = redisacl.ParseApp(string(text), p.Admin...); err != nil {
		return p, wire.InField("app_password_file", err)
	}
	return p, nil
}

// SecretFiles returns the paths of the files that hold secrets. The path of a file that is
// not configured is empty.
func SecretFiles(c *Config) []string {
	files := []string{c.SecretFile, c.PasswordFile, c.FormerPasswordFile, c.AppPasswordFile, c.APITokensFile, c.NarrowTokensFile, c.TLSKeyFile, c.RedisTLSKeyFile}
	for _, t := range slices.Concat(c.BackupTargets, c.Stores, c.s3Origins()) {
		files = append(files, t.SecretKeyFile, t.SessionTokenFile)
	}
	return files
}

// TLSFiles returns the files of the agent's own certificate.
func TLSFiles(c *Config) certs.Files {
	return certs.Files{Cert: c.TLSCertFile, Key: c.TLSKeyFile, CA: c.TLSCAFile}
}

// CheckTLSFiles loads the configured certificates as a starting agent does.
func CheckTLSFiles(c *Config) error {
	if c.TLSCertFile == "" {
		return nil
	}
	own, err := certs.Open(TLSFiles(c), slog.New(slog.DiscardHandler))
	if err == nil && c.RedisTLSCertFile != "" {
		_, err = own.OpenRedis(c.RedisTLSCertFile, c.RedisTLSKeyFile)
	}
	return err
}
