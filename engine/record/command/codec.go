package command

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"

	"github.com/fxamacker/cbor/v2"
)

// Version is the version of the envelope and of every command body in it. After a release a command gets no new field: add a new
// type instead, so that an older program can tell that it does not understand. A record in a command may gain an optional field
// (omitempty), which stays empty until the cluster is finalised at the version that brought it. Needs does not check this: the code
// that fills the field does.
const Version = 1

var (
	// ErrUnknown is a command that a newer program wrote: its version or its type is not known here. The error names
	// both numbers. A node that meets one in the log must stop, since it cannot know what the command changed.
	ErrUnknown = errors.New("unknown command")
	// ErrMalformed is an encoding that no program of any version writes.
	ErrMalformed = errors.New("malformed command")
)

// envelope is what a command looks like in the log: the map {1: version, 2: type, 3: body}. Its shape never changes, so
// that every program can read the numbers of every command.
type envelope struct {
	Version uint64 `cbor:"1,keyasint"`
	Type    uint64 `cbor:"2,keyasint"`
	Body    []byte `cbor:"3,keyasint"`
}

// Encode returns the envelope of a command. Equal commands give equal bytes.
func Encode(c Command) ([]byte, error) {
	number := kindNumbers[reflect.TypeOf(c)]
	if number == 0 {
		return nil, fmt.Errorf("%w: a %T is none", ErrUnknown, c)
	}
	body, err := Marshal(c)
	if err != nil {
		return nil, fmt.Errorf("encode command of type %d: %w", number, err)
	}
	return Marshal(envelope{Version: Version, Type: number, Body: body})
}

// Decode returns the command that an envelope holds. It accepts exactly the bytes that Encode makes: anything else gives
// ErrMalformed, and a version or type from a later program gives ErrUnknown.
func Decode(data []byte) (Command, error) { return decodeNested(nil, data) }

// decodeNested decodes a command that stands in another one, nil when it stands by itself.
func decodeNested(outer Command, data []byte) (Command, error) {
	var e envelope
	if err := Unmarshal(data, &e); err != nil {
		return nil, err
	}
	if e.Version != Version || e.Type == 0 || e.Type >= uint64(len(kinds)) || kinds[e.Type].since > latestVersion {
		return nil, fmt.Errorf("%w of version %d and type %d: this program knows version %d and types 1 to %d, up to command version %d; "+
			"the node needs a newer program", ErrUnknown, e.Version, e.Type, Version, len(kinds)-1, latestVersion)
	}
	k := kinds[e.Type]
	if outer != nil && k.level >= nestingLevel(outer) {
		return nil, fmt.Errorf("%w: a command of type %d in one of type %d", ErrMalformed, e.Type, kindNumbers[reflect.TypeOf(outer)])
	}
	c, err := k.decode(e.Body)
	if n, ok := c.(wrapper); ok && err == nil {
		_, err = n.Inner()
	}
	if err != nil {
		return nil, fmt.Errorf("type %d: %w", e.Type, err)
	}
	return c, nil
}

// wrapper is a command that holds another one. Decode reads that too, so that a node stops at the entry that brings what it
// does not know, and not when it is carried out.
type wrapper interface{ Inner() (Command, error) }

// Inner returns the command that takes effect once.
func (o Once) Inner() (Command, error) { return decodeNested(o, o.Command) }

// Inner returns the command that is guarded.
func (g Guarded) Inner() (Command, error) { return decodeNested(g, g.Command) }

// Inner returns the command that waits for approval.
func (r RequestApproval) Inner() (Command, error) { return decodeNested(r, r.Approval.Command) }

// nestingLevel bounds how deep commands stand in each other: one holds only commands of a lower level. So there are at most four, a guarded
// request for approval of an act, made once. It is asked before a body is read, so that no chain of them is followed to its end.
func nestingLevel(c Command) int {
	switch c.(type) {
	case Once, Tick:
		return 3
	case Guarded:
		return 2
	case RequestApproval:
		return 1
	default:
		return 0
	}
}

var encoding, decoding = modes()

func modes() (cbor.EncMode, cbor.DecMode) {
	enc, err := cbor.CoreDetEncOptions().EncMode()
	if err != nil {
		panic(fmt.Sprintf("command: options of the encoder: %v", err)) // constant options
	}
	dec, err := cbor.DecOptions{
		DupMapKey:         cbor.DupMapKeyEnforcedAPF,
		IndefLength:       cbor.IndefLengthForbidden,
		TagsMd:            cbor.TagsForbidden,
		ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
		MaxNestedLevels:   8,
	}.DecMode()
	if err != nil {
		panic(fmt.Sprintf("command: options of the decoder: %v", err)) // constant options
	}
	return enc, dec
}

// Marshal returns the deterministic encoding of a command body or of a record: core deterministic CBOR (RFC 8949 section
// 4.2.1) with integer keys. Equal values give equal bytes, so that what is encoded can be hashed and compared.
func Marshal(v any) ([]byte, error) { return encoding.Marshal(v) }

// Unmarshal reads what Marshal wrote into v, which must be a pointer to a zero value. It is strict: an unknown or missing
// field, a duplicate key, a tag, an indefinite length, trailing bytes or any encoding but the one that Marshal gives is
// ErrMalformed.
func Unmarshal(data []byte, v any) error {
	if err := decoding.Unmarshal(data, v); err != nil {
		return fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	again, err := encoding.Marshal(v)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	if !bytes.Equal(again, data) {
		return fmt.Errorf("%w: not in the deterministic encoding", ErrMalformed)
	}
	return nil
}

// UnmarshalFirst reads the first value of a sequence of encoded values into v, as strictly as Unmarshal, and returns the rest.
func UnmarshalFirst(data []byte, v any) (rest []byte, err error) {
	var raw cbor.RawMessage
	rest, err = decoding.UnmarshalFirst(data, &raw)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return rest, Unmarshal(raw, v)
}

// UnmarshalFirstTrusted reads the first value of a sequence into v and returns the rest. Unlike UnmarshalFirst it takes for granted that the encoding is the one that
// Marshal gives: it is for bytes under a seal, which this program has written.
func UnmarshalFirstTrusted(data []byte, v any) (rest []byte, err error) {
	if rest, err = decoding.UnmarshalFirst(data, v); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return rest, nil
}
