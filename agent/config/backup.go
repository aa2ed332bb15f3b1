package config

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"strings"

	"github.com/knadh/koanf/v2"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/links"
	"github.com/framedb/framedb/internal/persistent/s3client"
	"github.com/framedb/framedb/internal/transfer/backup"
)

// The keys whose values are lists of locations in S3.
const (
	backupTargetsKey = "backup_targets"
	storesKey        = "stores"
)

// takeTargets removes the targets under key from k and decodes them strictly. Inside a list,
// koanf would accept unknown keys, and numbers in place of strings.
//
// Errors: ErrInvalidArgument and CodeUnknownField, with the key.
func takeTargets(k *koanf.Koanf, key string) ([]backup.Target, error) {
	given := k.Get(key)
	k.Delete(key)
	if given == nil {
		return nil, nil
	}
	list, isList := given.([]any)
	if !isList {
		return nil, wire.InField(key, wire.Errorf(wire.CodeInvalidArgument, "invalid value: give a list of targets"))
	}
	targets := make([]backup.Target, len(list))
	for i, item := range list {
		if err := readTarget(item, &targets[i]); err != nil {
			return nil, inTarget(key, i, err)
		}
	}
	return targets, nil
}

func readTarget(given any, to *backup.Target) error {
	text, err := json.Marshal(given)
	if err != nil {
		return wire.Errorf(wire.CodeInvalidArgument, "invalid value: %v", err)
	}
	known := targetKeys()
	if values, ok := given.(map[string]any); ok {
		for key := range values {
			if !strings.Contains(" "+known+" ", " "+key+" ") {
				e := wire.Errorf(wire.CodeUnknownField, "unknown key: known keys are %s", strings.ReplaceAll(known, " ", ", "))
				e.Field = key
				return e
			}
		}
	}
	var wrong *json.UnmarshalTypeError
	err = json.NewDecoder(bytes.NewReader(text)).Decode(to)
	if errors.As(err, &wrong) && wrong.Field != "" {
		want := map[reflect.Kind]string{reflect.Bool: "true or false"}[wrong.Type.Kind()]
		if want == "" {
			want = "a string (put a number in quotes)"
		}
		e := wire.Errorf(wire.CodeInvalidArgument, "got a %s: give %s", wrong.Value, want)
		e.Field = wrong.Field
		return e
	}
	if err != nil {
		return wire.Errorf(wire.CodeInvalidArgument, "invalid value: give an object with the keys %s", known)
	}
	return nil
}

// targetKeys returns the keys of a target, separated by spaces.
func targetKeys() string {
	var keys []string
	for _, f := range reflect.VisibleFields(reflect.TypeFor[backup.Target]()) {
		key, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		keys = append(keys, key)
	}
	return strings.Join(keys, " ")
}

// InTarget prefixes the field of err with the configuration key of backup target i.
func InTarget(i int, err error) error { return inTarget(backupTargetsKey, i, err) }

func inTarget(key string, i int, err error) error {
	at := fmt.Sprintf("%s[%d]", key, i)
	e := *wire.AsError(err)
	e.Message = strings.TrimPrefix(e.Message, e.Field+": ")
	if e.Field != "" {
		at += "." + e.Field
	}
	e.Field = ""
	return wire.InField(at, &e)
}

// checkTargets validates the targets, their key files and the uniqueness of their
// names. It opens no connections.
func checkTargets(key string, targets []backup.Target) []error {
	var wrong []error
	seen := map[string]bool{}
	for i, t := range targets {
		check := checkTarget
		if key == backupTargetsKey && t.Directory != "" {
			check = checkDirectoryTarget
		}

		if err := check(t, seen[t.Name]); err != nil {
			wrong = append(wrong, inTarget(key, i, err))
		}
		seen[t.Name] = true
	}
	return wrong
}

func errDuplicate(t backup.Target) error {
	return wire.InField("name", wire.Errorf(wire.CodeInvalidArgument, "%q is already the name of another target", t.Name))
}

func checkDirectoryTarget(t backup.Target, isDuplicate bool) error {
	if isDuplicate {
		return errDuplicate(t)
	}
	if err := s3client.ValidateName(t.Name); err != nil {
		return err
	}

	_, err := backup.New(t, backup.Config{}) // a directory has nothing to close
	return err
}

// checkBackupDirectories refuses a directory whose backups a link could show, or that is lost with the data.
func (c *Config) checkBackupDirectories() (wrong []error) {
	for i, t := range c.BackupTargets {
		if !filepath.IsAbs(t.Directory) {
			continue
		}
		if err := CheckBackupDirectory(c, t.Directory, OriginsOf(c).Directories); err != nil {
			wrong = append(wrong, InTarget(i, err))
		}
	}
	return wrong
}

// CheckBackupDirectory returns an ErrInvalidArgument with Field "directory" if dir overlaps one of the
// origins, or lies in the agent's own data.
func CheckBackupDirectory(c *Config, dir string, origins []string) error {
	refuse := func(format string, args ...any) error {
		return wire.InField("directory", wire.Errorf(wire.CodeInvalidArgument, format, args...))
	}

	for _, origin := range origins {
		if err := links.CheckBeside(dir, origin); err != nil {
			return err
		}
	}
	for _, own := range []string{c.DataDir, c.BodiesDir} {
		if own != "" && links.LiesIn(dir, own) {
			return refuse("%s lies in %s, and would be lost with the data that it is to save: give a directory on another disk", dir, own)
		}
	}
	return nil
}

// checkTarget accepts only a location in S3.
func checkTarget(t backup.Target, isDuplicate bool) error {
	client, err := s3client.New(t, 1)
	if err != nil {
		return err
	}
	client.Close()
	return checkNameAndKeys(t, isDuplicate)
}

func checkNameAndKeys(t backup.Target, isDuplicate bool) error {
	if isDuplicate {
		return errDuplicate(t)
	}
	for _, f := range []struct{ key, path string }{
		{"access_key_file", t.AccessKeyFile}, {"secret_key_file", t.SecretKeyFile}, {"session_token_file", t.SessionTokenFile},
	} {
		if f.path == "" {
			continue
		}
		if err := checkReadable(f.path); err != nil {
			return wire.InField(f.key, asInvalid(err))
		}
	}
	return nil
}
