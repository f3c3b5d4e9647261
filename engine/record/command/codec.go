package command

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"sync"

	"github.com/fxamacker/cbor/v2"
)

// Version is the encoding version of every command. A released command, or a record inside it, may gain only optional
// fields that declare their protocol version; see FieldVersion. RequiredVersion keeps a command that sets such a field
// out of the log until that version is finalized.
const Version = 1

var (
	// ErrUnknown means that a command has a version or type from a newer release. A node that finds one in the log must
	// stop, because it cannot apply it.
	ErrUnknown = errors.New("unknown command")
	// ErrMalformed means that a command's encoding is invalid, as opposed to merely coming from a newer release.
	ErrMalformed = errors.New("malformed command")
)

// envelope is the log encoding of a command: the map {1: version, 2: type, 3: body}. Its layout never changes, so every
// release can read the version and type of every command.
type envelope struct {
	Version uint64 `cbor:"1,keyasint"`
	Type    uint64 `cbor:"2,keyasint"`
	Body    []byte `cbor:"3,keyasint"`
}

// Encode returns the deterministic encoding of a command in its envelope.
func Encode(c Command) ([]byte, error) {
	number := kindNumbers[reflect.TypeOf(c)]
	if number == 0 {
		return nil, fmt.Errorf("%w: %T is not a command type", ErrUnknown, c)
	}
	body, err := Marshal(c)
	if err != nil {
		return nil, fmt.Errorf("encode command of type %d: %w", number, err)
	}
	return Marshal(envelope{Version: Version, Type: number, Body: body})
}

// Decode decodes the output of Encode. It returns ErrUnknown for a version or type from a newer release, and
// ErrMalformed for any other invalid input.
func Decode(data []byte) (Command, error) { return decodeNested(nil, data) }

// DecodeUnwrapped is like Decode, but also returns the command without its Once, Guarded and GuardedApplication layers.
func DecodeUnwrapped(data []byte) (c, unwrapped Command, err error) { return decodeLayers(nil, data) }

// decodeNested decodes a command. The "outer" argument is the command that contains it, or nil for a top-level command.
func decodeNested(outer Command, data []byte) (Command, error) {
	c, _, err := decodeLayers(outer, data)
	return c, err
}

func decodeLayers(outer Command, data []byte) (c, unwrapped Command, err error) {
	var e envelope
	if err := Unmarshal(data, &e); err != nil {
		return nil, nil, err
	}
	if e.Version != Version || e.Type == 0 || e.Type >= uint64(len(kinds)) || kinds[e.Type].since > latestVersion {
		return nil, nil, fmt.Errorf("%w of version %d and type %d: this node supports version %d and types 1 to %d, up "+
			"to cluster protocol version %d; upgrade the node", ErrUnknown, e.Version, e.Type, Version, len(kinds)-1, latestVersion)
	}
	k := kinds[e.Type]
	if outer != nil && k.level >= nestingLevel(outer) {
		return nil, nil, fmt.Errorf("%w: command type %d cannot be nested in type %d", ErrMalformed, e.Type, kindNumbers[reflect.TypeOf(outer)])
	}

	c, err = k.decode(e.Body)
	if err == nil {
		unwrapped, err = decodeContents(c)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("type %d: %w", e.Type, err)
	}
	return c, unwrapped, nil
}

// decodeContents validates the commands that c contains, and unwraps c as DecodeUnwrapped describes.
func decodeContents(c Command) (unwrapped Command, err error) {
	unwrapped = c
	switch outer := c.(type) {
	case Once:
		_, unwrapped, err = decodeLayers(c, outer.Command)
	case Guarded:
		_, unwrapped, err = decodeLayers(c, outer.Command)
	case GuardedApplication:
		_, unwrapped, err = decodeLayers(c, outer.Command)
	case wrapper:
		_, err = outer.Inner()
	}
	return unwrapped, err
}

// wrapper is a command that contains another command. Decode also decodes the inner command. A node that does not know
// the inner command therefore stops at this log entry, not at the later entry that would execute it.
type wrapper interface{ Inner() (Command, error) }

// Unwrap returns the innermost command that c wraps, or c itself if it is no wrapper.
func Unwrap(c Command) (Command, error) {
	w, ok := c.(wrapper)
	if !ok {
		return c, nil
	}

	inner, err := w.Inner()
	if err != nil {
		return nil, err
	}
	return Unwrap(inner)
}

// Inner decodes the command that o wraps.
func (o Once) Inner() (Command, error) { return decodeNested(o, o.Command) }

// Inner decodes the command that g wraps.
func (g Guarded) Inner() (Command, error) { return decodeNested(g, g.Command) }

// Inner decodes the command that g wraps.
func (g GuardedApplication) Inner() (Command, error) { return decodeNested(g, g.Command) }

// Inner decodes the command that awaits approval.
func (r RequestApproval) Inner() (Command, error) { return decodeNested(r, r.Approval.Command) }

// nestingLevel limits nesting: a command may contain only commands of a lower level. The deepest chain is Once,
// Guarded, RequestApproval and the approved command. The level is checked before a body is decoded, which bounds
// recursion.
func nestingLevel(c Command) int {
	switch c.(type) {
	case Once, Tick:
		return 3
	case Guarded, GuardedApplication:
		return 2
	case RequestApproval:
		return 1
	default:
		return 0
	}
}

var encoding, decoding = modes()

func modes() (cbor.UserBufferEncMode, cbor.DecMode) {
	enc, err := cbor.CoreDetEncOptions().UserBufferEncMode()
	if err != nil {
		panic(fmt.Sprintf("command: invalid encoder options: %v", err)) // constant options
	}
	dec, err := cbor.DecOptions{
		DupMapKey:         cbor.DupMapKeyEnforcedAPF,
		IndefLength:       cbor.IndefLengthForbidden,
		TagsMd:            cbor.TagsForbidden,
		ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
		MaxNestedLevels:   8,
	}.DecMode()
	if err != nil {
		panic(fmt.Sprintf("command: invalid decoder options: %v", err)) // constant options
	}
	return enc, dec
}

// Marshal encodes a command body or record as core deterministic CBOR (RFC 8949 section 4.2.1) with integer keys. Equal
// values have equal encodings, so the result can be hashed and compared.
func Marshal(v any) ([]byte, error) { return encoding.Marshal(v) }

// comparisonBuffers holds the buffers in which Unmarshal encodes a value again.
var comparisonBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// Unmarshal decodes the output of Marshal into v, which must point to a zero value. It returns ErrMalformed for an
// unknown or missing field, a duplicate key, a tag, an indefinite length, trailing bytes or any other non-canonical
// encoding.
func Unmarshal(data []byte, v any) error {
	if err := decoding.Unmarshal(data, v); err != nil {
		return fmt.Errorf("%w: %w", ErrMalformed, err)
	}

	again := comparisonBuffers.Get().(*bytes.Buffer)
	defer comparisonBuffers.Put(again)
	again.Reset()

	if err := encoding.MarshalToBuffer(v, again); err != nil {
		return fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	if !bytes.Equal(again.Bytes(), data) {
		return fmt.Errorf("%w: encoding is not deterministic CBOR", ErrMalformed)
	}
	return nil
}

// UnmarshalFirstTrusted decodes the first value of a sequence and returns the remaining bytes. Unlike Unmarshal, it
// skips the check for canonical encoding. Use it only for authenticated data that Marshal produced.
func UnmarshalFirstTrusted(data []byte, v any) (rest []byte, err error) {
	if rest, err = decoding.UnmarshalFirst(data, v); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return rest, nil
}
