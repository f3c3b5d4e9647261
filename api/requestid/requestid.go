// Package requestid defines the request IDs that a node accepts from a client, and the labels that clients put in
// them. A labeled request has the ID LABEL.SUFFIX. The Python SDK implements the same rule, and both are tested with
// api/testdata/labels.json.
package requestid

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"

	"cryptoserve/engine/redact"
)

const (
	maxLength = 64
	// suffixLength is the number of digits in a 64-bit number. A suffix is decimal because letters could make an ID
	// look like a password. With digits, the label alone decides whether a node accepts the ID.
	suffixLength   = 20
	maxLabelLength = maxLength - len(".") - suffixLength
)

// Valid reports whether a node keeps a client's request ID: it is well-formed and does not look like a credential.
// The audit log never redacts such an ID.
func Valid(id string) bool {
	return id != "" && len(id) <= maxLength && inAlphabet(id) && !redact.ContainsSecret(id)
}

func inAlphabet(text string) bool {
	for i := range len(text) {
		switch b := text[i]; {
		case b >= 'a' && b <= 'z', b >= 'A' && b <= 'Z', b >= '0' && b <= '9', b == '.', b == '_', b == '-':
		default:
			return false
		}
	}
	return true
}

// Label is a label that nodes accept. The zero value means no label.
type Label struct{ text string }

// ParseLabel rejects a label whose request IDs a node would discard. The error does not quote text, which may be a
// secret or personal data.
func ParseLabel(text string) (Label, error) {
	label := Label{text}

	var problem string
	switch {
	case text == "":
		problem = "is empty"
	case !inAlphabet(text):
		problem = "may contain only ASCII letters, digits, '.', '_' and '-'"
	case len(text) > maxLabelLength:
		problem = fmt.Sprintf("is longer than %d characters", maxLabelLength)
	case !Valid(label.id(0)):
		problem = "looks like a token or password"
	default:
		return label, nil
	}
	return Label{}, fmt.Errorf("the label %s; use a lowercase ID, such as user-1042 or a UUID, "+
		"instead of an email address, name or credential", problem)
}

// IsZero reports whether there is no label.
func (l Label) IsZero() bool { return l.text == "" }

// NewID returns a request ID with a random suffix.
func (l Label) NewID() string {
	var random [8]byte
	rand.Read(random[:])
	return l.id(binary.BigEndian.Uint64(random[:]))
}

func (l Label) id(suffix uint64) string { return fmt.Sprintf("%s.%0*d", l.text, suffixLength, suffix) }

type labelKey struct{}

// NewContext returns a context with the given label. The zero Label removes that of ctx.
func NewContext(ctx context.Context, label Label) context.Context {
	if FromContext(ctx) == label {
		return ctx
	}
	return context.WithValue(ctx, labelKey{}, label)
}

// FromContext returns the label of ctx, or the zero Label.
func FromContext(ctx context.Context) Label {
	label, _ := ctx.Value(labelKey{}).(Label)
	return label
}
