package testkit

import (
	"encoding/json"
	"fmt"
	"reflect"
	"testing"
)

// Filled returns a T without zero fields, whose strings and numbers all differ.
func Filled[T any](t testing.TB) (value T) {
	t.Helper()
	n := 0
	var fill func(reflect.Value)
	fill = func(v reflect.Value) {
		n++
		switch {
		case v.Type() == reflect.TypeFor[json.RawMessage]():
			v.SetBytes(fmt.Appendf(nil, `{"n":%d}`, n))
		case v.Kind() == reflect.String:
			v.SetString(fmt.Sprint("text-", n))
		case v.Kind() == reflect.Bool:
			v.SetBool(true)
		case v.CanInt(), v.CanUint(), v.CanFloat():
			v.Set(reflect.ValueOf(n).Convert(v.Type()))
		case v.Kind() == reflect.Slice:
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			fill(v.Index(0))
		case v.Kind() == reflect.Pointer:
			v.Set(reflect.New(v.Type().Elem()))
			fill(v.Elem())
		case v.Kind() == reflect.Struct:
			for i := range v.NumField() {
				fill(v.Field(i))
			}
		default:
			t.Fatalf("Filled cannot fill a %s: add a case for it", v.Type())
		}
	}
	fill(reflect.ValueOf(&value).Elem())
	return value
}
