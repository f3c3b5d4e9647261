package kmip

import (
	"errors"
	"fmt"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/ttlv"
)

// encode returns the encoding of a value under the given tag, without the fields that the version lacks. The caller
// zeroizes the result. sizeHint is the expected size: a buffer that grows leaves copies of key material behind.
func encode(version kmip.ProtocolVersion, tag int, value any, sizeHint int) []byte {
	e := ttlv.NewTTLVEncoder()
	e.ByteString(tag, make([]byte, sizeHint+versionSize))
	e.Clear()
	e.TagAny(kmip.TagResponseHeader, &versionSetter{version})
	start := len(e.Bytes())
	e.TagAny(tag, value)
	return e.Bytes()[start:]
}

// versionSetter sets the protocol version of the encoder that encodes it. The library has no other way to do so.
type versionSetter struct {
	ProtocolVersion kmip.ProtocolVersion `ttlv:",set-version"`
}

// versionSize is the encoded size of a versionSetter.
const versionSize = 48

// decode decodes an item into the value that target points to. The library panics on some malformed input, and silently
// drops everything after a field that it does not expect, such as a misplaced request for key wrapping. decode returns
// an error in both cases.
func decode(it item, target any) error {
	if err := decodeLeniently(it, target); err != nil {
		return err
	}
	again := encode(latestVersion, it.tag, target, len(it.raw))
	defer clear(again)
	decoded, _ := firstItem(again)
	if tag, found := droppedField(it, decoded); found {
		return fmt.Errorf("the field %s is unknown, repeated or out of order", ttlv.TagString(tag))
	}
	return nil
}

// decodeLeniently ignores unexpected fields. It may modify the item, because the library negates big integers in place.
func decodeLeniently(it item, target any) (err error) {
	defer func() {
		if recover() != nil {
			err = errors.New("a field has an invalid length")
		}
	}()
	d, err := ttlv.NewTTLVDecoder(it.raw)
	if err != nil {
		return err
	}
	return d.TagAny(it.tag, target)
}

// droppedField returns the tag of the first field of sent that decoded lacks. It ignores zero values, because the
// library treats them as absent.
func droppedField(sent, decoded item) (tag int, found bool) {
	rest := decoded.value
	for field := range sent.fields() {
		next, _ := firstItem(rest)
		if next.tag != field.tag || next.kind != field.kind {
			if field.zero() && field.kind != ttlv.TypeStructure {
				continue
			}
			return field.tag, true
		}
		if tag, found := droppedField(field, next); found {
			return tag, true
		}
		rest = rest[len(next.raw):]
	}
	return 0, false
}

// enumName returns the name of an enumeration value, or its number if it has no name.
func enumName[E ~uint32](value E) string {
	if name := ttlv.EnumStr(value); name != "" {
		return name
	}
	return fmt.Sprintf("0x%08X", uint32(value))
}
