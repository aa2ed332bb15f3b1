package config

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/knadh/koanf/v2"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/storage/backup"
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
		if err := checkTarget(t, seen[t.Name]); err != nil {
			wrong = append(wrong, inTarget(key, i, err))
		}
		seen[t.Name] = true
	}
	return wrong
}

func checkTarget(t backup.Target, isDuplicate bool) error {
	repo, err := backup.New(t, backup.Config{})
	if err != nil {
		return err
	}
	repo.Close()
	return checkNameAndKeys(t, isDuplicate)
}

func checkNameAndKeys(t backup.Target, isDuplicate bool) error {
	if isDuplicate {
		return wire.InField("name", wire.Errorf(wire.CodeInvalidArgument, "%q is already the name of another target", t.Name))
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
