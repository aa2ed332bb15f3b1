package config

import (
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/knadh/koanf/v2"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/units"
)

// countsBytes is true for each key of the type int64. Other numbers have the type int.
func (f field) countsBytes() bool {
	return reflect.TypeFor[Config]().Field(f.index).Type == reflect.TypeFor[int64]()
}

// missingUnits returns a note for each size whose unit was probably forgotten.
func missingUnits(k *koanf.Koanf) (notes []string) {
	for _, f := range fields() {
		isSize := f.countsBytes() || strings.HasSuffix(f.key, "storage_size")
		if warning := units.MissingUnit(k.String(f.key)); isSize && warning != "" {
			notes = append(notes, f.key+": "+warning+". It counts as bytes")
		}
	}
	return notes
}

// isSizeWithUnit reports whether a key counts bytes, and its text ends like 1GiB.
func isSizeWithUnit(f field, text string) bool {
	_, err := strconv.ParseInt(text, 0, 64) // 0xff ends in a letter too
	return f.countsBytes() && err != nil && strings.TrimRightFunc(text, unicode.IsLetter) != text
}

// resolveUnits replaces the texts of sizes and durations by their values.
//
// Errors: ErrInvalidArgument with the key.
func resolveUnits(k *koanf.Koanf) error {
	for _, f := range fields() {
		text, isText := k.Get(f.key).(string)
		if !isText {
			continue
		}

		var value any
		var err error
		switch {
		case reflect.TypeFor[Config]().Field(f.index).Type == reflect.TypeFor[time.Duration]():
			value, err = units.ParseDuration(text)
		case isSizeWithUnit(f, text):
			value, err = units.ParseSize(text)
		case strings.HasSuffix(f.key, "storage_size"):
			value = units.Quantity(text)
		default:
			continue
		}

		if err != nil {
			return wire.InField(f.key, wire.Errorf(wire.CodeInvalidArgument, "%.60q is not allowed: %v", text, err))
		}
		k.Set(f.key, value)
	}
	return nil
}
