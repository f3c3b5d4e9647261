package command

import (
	"reflect"
	"strconv"
)

// FieldVersion returns the cluster protocol version that introduced a field of a command or record, or 0 if the field
// does not declare one. Every field that is added after version 4 must declare it, and be omitted when empty:
//
//	Purpose string `cbor:"17,keyasint,omitempty" since:"6"`
func FieldVersion(f reflect.StructField) uint32 {
	version, _ := strconv.ParseUint(f.Tag.Get("since"), 10, 32) // TestReleasedSchemaIsFrozen reports a malformed tag
	return uint32(version)
}

// newestField returns the highest FieldVersion among the fields that are set in v, at any depth. An older node stops at
// a log entry with such a field, because decoding is strict.
func newestField(v reflect.Value) (version uint32) {
	switch kind := v.Kind(); {
	case kind == reflect.Pointer && !v.IsNil():
		return newestField(v.Elem())
	case kind == reflect.Struct:
		for f, value := range v.Fields() {
			if !omitted(value) {
				version = max(version, FieldVersion(f), newestField(value))
			}
		}
	case kind == reflect.Map:
		for _, value := range v.Seq2() {
			version = max(version, newestField(value))
		}
	case (kind == reflect.Slice || kind == reflect.Array) && v.Type().Elem().Kind() != reflect.Uint8:
		for i := range v.Len() {
			version = max(version, newestField(v.Index(i)))
		}
	}
	return version
}

// omitted reports whether a field is unset. An empty list is not encoded, even if it is not nil.
func omitted(v reflect.Value) bool {
	return v.IsZero() || (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.Len() == 0
}
