package codec

import (
	"bytes"
	"encoding/json"
	"errors"
	"math"
	"reflect"
	"strconv"
	"strings"
	"sync"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/encryption"
)

// wireField describes a JSON member of a wire type.
type wireField struct {
	name      string
	index     []int // for reflect.Value.FieldByIndex
	required  bool
	maxLength int // of a string, or of each string in a list
}

// wireFieldCache maps each wire type (reflect.Type) to its members ([]wireField).
var wireFieldCache sync.Map

// wireFieldsOf returns the JSON members of a request struct type, including those of embedded structs. A member is
// required unless its tag has omitempty or omitzero.
func wireFieldsOf(t reflect.Type) []wireField {
	if known, ok := wireFieldCache.Load(t); ok {
		return known.([]wireField)
	}
	var list []wireField
	for _, f := range reflect.VisibleFields(t) {
		if f.Anonymous {
			continue
		}
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		field := wireField{name: name, index: f.Index, required: !strings.HasPrefix(options, "omit")}
		if holdsText(f.Type) {
			field.maxLength = declaredLimit(t, name)
		}
		list = append(list, field)
	}
	wireFieldCache.Store(t, list)
	return list
}

// DecodeInto decodes body into the second argument, which must point to a request struct of package wire. It may modify
// body. It returns the same errors as DecodeFields, naming nested fields by path, such as keys[2].version. Decoded byte
// strings point into the decoder's buffer, which Wipe zeroizes.
func (d *Decoder) DecodeInto(body []byte, to any) error {
	if err := d.begin(body); err != nil {
		return err
	}
	if err := d.bind(reflect.ValueOf(to).Elem(), "", 0, false); err != nil {
		return err
	}
	return d.end()
}

// bind decodes the value of the named JSON member into v. For an object value, optional == true makes all of the
// object's members optional.
func (d *Decoder) bind(v reflect.Value, name string, maxLength int, optional bool) error {
	switch v.Kind() {
	case reflect.String:
		return d.bindText(v, name, maxLength)
	case reflect.Bool:
		return d.bindBool(v, name)
	case reflect.Int, reflect.Uint32, reflect.Uint64:
		return d.bindNumber(v, name)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return d.bind(v.Elem(), name, maxLength, true)
	case reflect.Struct:
		return d.bindObject(v, name, optional)
	case reflect.Map:
		return d.bindDocument(v, name)
	case reflect.Slice:
		if v.Type().Elem().Kind() != reflect.Uint8 {
			return d.bindList(v, name, maxLength)
		}
		decoded, err := d.readBytes(name)
		v.SetBytes(decoded)
		return err
	default:
		panic("api: a wire type has a field of kind " + v.Kind().String())
	}
}

func (d *Decoder) bindText(v reflect.Value, name string, maxLength int) error {
	content, err := d.readText(name, maxLength)
	if err != nil {
		return err
	}
	v.SetString(string(content))
	return nil
}

func (d *Decoder) bindBool(v reflect.Value, name string) error {
	kind := d.reader.PeekKind()
	if kind != 't' && kind != 'f' {
		return d.expect('t', name, "true or false")
	}
	token, err := d.reader.ReadToken()
	if err != nil {
		return syntaxError(err)
	}
	v.SetBool(token.Bool())
	return nil
}

func (d *Decoder) bindNumber(v reflect.Value, name string) error {
	if err := d.expect('0', name, "an integer"); err != nil {
		return err
	}
	digits, err := d.reader.ReadValue()
	if err != nil {
		return syntaxError(err)
	}
	n, err := strconv.ParseInt(string(digits), 10, 64)
	switch {
	case err == nil && v.CanUint() && n >= 0 && !v.OverflowUint(uint64(n)):
		v.SetUint(uint64(n))
	case err == nil && v.CanInt() && n >= math.MinInt32 && n <= math.MaxInt32: // signed integers in this API fit in 32 bits
		v.SetInt(n)
	case err == nil || errors.Is(err, strconv.ErrRange):
		return InvalidField(name, "is out of range")
	default:
		return InvalidField(name, "must be an integer")
	}
	return nil
}

// bindDocument decodes an object with arbitrary members into a map[string]any. Numbers become json.Number.
func (d *Decoder) bindDocument(v reflect.Value, name string) error {
	if err := d.expect('{', name, "an object"); err != nil {
		return err
	}
	raw, err := d.reader.ReadValue() // rejects duplicate names and invalid UTF-8
	if err != nil {
		return syntaxError(err)
	}
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	if decoder.Decode(v.Addr().Interface()) != nil {
		return InvalidField(name, "is nested too deeply")
	}
	return nil
}

func (d *Decoder) bindList(v reflect.Value, name string, maxLength int) error {
	if err := d.expect('[', name, "a list"); err != nil {
		return err
	}
	if _, err := d.reader.ReadToken(); err != nil {
		return syntaxError(err)
	}
	if v.IsNil() { // distinguish an empty list from an absent one
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
	}
	v.SetLen(0)
	for kind := d.reader.PeekKind(); kind != ']'; kind = d.reader.PeekKind() {
		if name == "items" && v.Len() == encryption.MaxBatch {
			return errBatchTooLarge
		}
		place := name + "[" + strconv.Itoa(v.Len()) + "]"
		v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
		if err := d.bind(v.Index(v.Len()-1), place, maxLength, false); err != nil {
			return err
		}
	}
	_, err := d.reader.ReadToken()
	if err != nil {
		return syntaxError(err)
	}
	return nil
}

// bindObject decodes an object. name is empty for the top-level object.
func (d *Decoder) bindObject(v reflect.Value, name string, optional bool) error {
	if err := d.expect('{', name, "an object"); err != nil {
		return err
	}
	err := d.bindMembers(v, optional)
	if err != nil && name != "" {
		return prefixFields(name, err)
	}
	return err
}

func (d *Decoder) bindMembers(v reflect.Value, optional bool) error {
	if _, err := d.reader.ReadToken(); err != nil {
		return syntaxError(err)
	}
	shape := wireFieldsOf(v.Type())
	var present uint64
	for d.reader.PeekKind() == '"' {
		name, err := d.readName()
		if err != nil {
			return err
		}
		i := 0
		for i < len(shape) && shape[i].name != string(name) {
			i++
		}
		if i == len(shape) {
			return InvalidField(TruncateName(name), "is not recognized")
		}
		if (optional || !shape[i].required) && d.reader.PeekKind() == 'n' {
			if err := d.skipNull(); err != nil {
				return err
			}
			continue
		}
		if err := d.bind(v.FieldByIndex(shape[i].index), shape[i].name, shape[i].maxLength, false); err != nil {
			return err
		}
		present |= 1 << i
	}
	if _, err := d.reader.ReadToken(); err != nil {
		return syntaxError(err)
	}
	if optional {
		return nil
	}
	var list []fault.Field
	for i := range shape {
		if shape[i].required && present&(1<<i) == 0 {
			list = append(list, fault.Field{Name: shape[i].name, Detail: detailRequired})
		}
	}
	return missingFields(list)
}
