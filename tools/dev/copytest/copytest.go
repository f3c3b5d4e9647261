// Package copytest checks that a function which copies a record by hand loses no value. A test fills a record, calls the
// function and compares the result, so a field that is added later is covered without an edit.
package copytest

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
)

// Filled returns a value in which no exported field is zero. Neighboring strings and numbers differ, so that a copy from
// the wrong field shows. T must not be recursive.
func Filled[T any](tb testing.TB) T {
	tb.Helper()

	var value T
	f := filler{tb: tb}
	f.fill(reflect.ValueOf(&value).Elem())
	return value
}

type filler struct {
	tb   testing.TB
	last uint8 // 1 to 127, which fits every numeric type
}

func (f *filler) fill(v reflect.Value) {
	f.last = f.last%127 + 1
	number := reflect.ValueOf(f.last)

	switch v.Kind() {
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				f.fill(value)
			}
		}
	case reflect.Pointer:
		v.Set(f.filled(v.Type().Elem()).Addr())
	case reflect.Slice:
		v.Set(reflect.Append(v, f.filled(v.Type().Elem())))
	case reflect.Array:
		f.fill(v.Index(0))
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(f.filled(v.Type().Key()), f.filled(v.Type().Elem()))
	case reflect.String:
		v.SetString(fmt.Sprint("text", f.last))
	case reflect.Bool:
		v.SetBool(true)
	default:
		if !number.CanConvert(v.Type()) {
			f.tb.Fatalf("cannot fill a %s; add a case to tools/dev/copytest/copytest.go", v.Type())
		}
		v.Set(number.Convert(v.Type()))
	}
}

func (f *filler) filled(t reflect.Type) reflect.Value {
	v := reflect.New(t).Elem()
	f.fill(v)
	return v
}

// RequireCopied requires each field of the struct got to equal the field of the same name in the struct original, and
// the fields in except to differ. It ignores pointers and the sizes of numbers. A failure tells its reader to edit file.
func RequireCopied(tb testing.TB, file string, original, got any, except ...string) {
	tb.Helper()

	for field, value := range reflect.ValueOf(got).Fields() {
		tb.Helper() // the body of this loop is a function of its own
		if !field.IsExported() {
			continue
		}

		copied := equal(reflect.ValueOf(original).FieldByName(field.Name), value)
		excepted := slices.Contains(except, field.Name)
		switch {
		case !copied && !excepted:
			tb.Errorf("%T.%s is lost; copy it in %s, or list it in this test", got, field.Name, file)
		case copied && excepted:
			tb.Errorf("%T.%s is copied in %s, but this test lists it as an exception", got, field.Name, file)
		}
	}
}

func equal(original, got reflect.Value) bool {
	original = reflect.Indirect(original)
	got = reflect.Indirect(got)
	if !original.IsValid() || !got.IsValid() {
		return false
	}

	return got.CanConvert(original.Type()) && reflect.DeepEqual(original.Interface(), got.Convert(original.Type()).Interface())
}
