// Package sensitive protects key material from being printed, encoded or logged by accident.
//
// Formatting a secret prints only its length. If the secret is in an unexported field of another type, fmt prints a
// memory address instead. Reveal is the only way to get the bytes, so searching the source for Reveal finds every use
// of a secret.
package sensitive

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strconv"
)

// Bytes is a secret byte string. The zero value is an empty secret. Concurrent reads are safe, but Destroy must not run
// concurrently with a read.
type Bytes struct {
	p **[]byte // a double pointer, because fmt dereferences one level on a bad verb
}

// New returns a secret that takes ownership of b. The caller must not retain b.
func New(b []byte) Bytes {
	p := &b
	return Bytes{p: &p}
}

// Copy returns a secret with its own copy of b.
func Copy(b []byte) Bytes { return New(append([]byte(nil), b...)) }

// Reveal returns the underlying bytes without copying them. They are valid until Destroy.
func (s Bytes) Reveal() []byte {
	if s.p == nil {
		return nil
	}
	return **s.p
}

// Len returns the length in bytes.
func (s Bytes) Len() int { return len(s.Reveal()) }

// Destroy zeroizes the bytes. It cannot erase copies made by the runtime or by libraries.
func (s Bytes) Destroy() {
	b := s.Reveal()
	clear(b)
	runtime.KeepAlive(b)
}

func (s Bytes) text() string { return "secret(" + strconv.Itoa(s.Len()) + " bytes)" }

// Format writes the length for every verb, never the bytes.
func (s Bytes) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(s.text())) }

// String returns the length, never the bytes.
func (s Bytes) String() string { return s.text() }

// LogValue returns the length, never the bytes.
func (s Bytes) LogValue() slog.Value { return slog.StringValue(s.text()) }

var errEncode = errors.New("secret: secrets cannot be marshaled")

// MarshalJSON always returns an error.
func (s Bytes) MarshalJSON() ([]byte, error) { return nil, errEncode }

// MarshalText always returns an error.
func (s Bytes) MarshalText() ([]byte, error) { return nil, errEncode }

// MarshalBinary always returns an error.
func (s Bytes) MarshalBinary() ([]byte, error) { return nil, errEncode }
