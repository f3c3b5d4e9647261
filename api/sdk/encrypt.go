package sdk

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// An Option says more about one encryption or decryption.
type Option func(*options)

type options struct {
	associatedData   []byte
	usage, algorithm string
}

// Bind ties a ciphertext to data that is stored elsewhere, such as the id of its row: it opens only with the same. Cryptographers call it associated
// data. It is not secret.
func Bind(data []byte) Option { return func(o *options) { o.associatedData = data } }

// Usage has the appliance choose the algorithm: "at_rest", "in_transit", "in_use" or "streaming". It is for encrypting.
func Usage(usage string) Option { return func(o *options) { o.usage = usage } }

// Algorithm names one that the context allows besides its own. It is for encrypting.
func Algorithm(name string) Option { return func(o *options) { o.algorithm = name } }

func applyOptions(with []Option) options {
	var o options
	for _, option := range with {
		option(&o)
	}
	return o
}

// Encrypt returns the ciphertext of bytes, which holds all that Decrypt needs besides the context.
func (a *App) Encrypt(ctx context.Context, contextName string, plaintext []byte, with ...Option) ([]byte, error) {
	return a.encrypt(ctx, contextName, plaintext, applyOptions(with))
}

func (a *App) encrypt(ctx context.Context, contextName string, plaintext []byte, o options) ([]byte, error) {
	resp, err := a.client.Encrypt(ctx, wire.EncryptRequest{
		Context: contextName, Plaintext: plaintext, AssociatedData: o.associatedData, Usage: o.usage, Algorithm: o.algorithm,
	})
	return resp.Ciphertext, withHint(err)
}

// Decrypt opens what Encrypt, Seal, the command line or another SDK made.
func (a *App) Decrypt(ctx context.Context, contextName string, ciphertext []byte, with ...Option) ([]byte, error) {
	return a.decrypt(ctx, contextName, ciphertext, applyOptions(with))
}

func (a *App) decrypt(ctx context.Context, contextName string, ciphertext []byte, o options) ([]byte, error) {
	resp, err := a.client.Decrypt(ctx, wire.DecryptRequest{Context: contextName, Ciphertext: ciphertext, AssociatedData: o.associatedData})
	return resp.Plaintext, withHint(err)
}

// EncryptText returns the ciphertext of a text in base64, for a column or a file of text.
func (a *App) EncryptText(ctx context.Context, contextName, text string, with ...Option) (string, error) {
	sealed, err := a.Encrypt(ctx, contextName, []byte(text), with...)
	return base64.StdEncoding.EncodeToString(sealed), err
}

var errNotBase64 = errors.New("sdk: the ciphertext is not base64: EncryptText makes such texts, and Decrypt takes bytes")

// DecryptText opens what EncryptText made.
func (a *App) DecryptText(ctx context.Context, contextName, ciphertext string, with ...Option) (string, error) {
	frame, err := base64.StdEncoding.DecodeString(ciphertext)
	if err != nil {
		return "", errNotBase64
	}
	text, err := a.Decrypt(ctx, contextName, frame, with...)
	return string(text), err
}

// EncryptJSON encrypts a value as JSON.
func (a *App) EncryptJSON(ctx context.Context, contextName string, value any, with ...Option) ([]byte, error) {
	text, err := json.Marshal(value)
	if err != nil {
		return nil, fmt.Errorf("sdk: the value as JSON: %w", err)
	}
	defer clear(text)
	return a.Encrypt(ctx, contextName, text, with...)
}

// DecryptJSON opens what EncryptJSON made into the value that a pointer points to.
func (a *App) DecryptJSON(ctx context.Context, contextName string, ciphertext []byte, into any, with ...Option) error {
	text, err := a.Decrypt(ctx, contextName, ciphertext, with...)
	if err != nil {
		return err
	}
	defer clear(text)
	if err := json.Unmarshal(text, into); err != nil {
		if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
			return fmt.Errorf("sdk: the plaintext does not fit into %T: its field %q has another type", into, wrong.Field)
		}
		return fmt.Errorf("sdk: the plaintext is no JSON that fits into %T", into) // without the text of the error, which may quote it
	}
	return nil
}

// EncryptStream encrypts data of any size from src to dst in constant memory.
func (a *App) EncryptStream(ctx context.Context, contextName string, dst io.Writer, src io.Reader, with ...Option) error {
	_, _, err := a.client.EncryptTo(ctx, dst, contextName, applyOptions(with).associatedData, src)
	return withStreamHint(err)
}

// DecryptStream opens what EncryptStream made. When it fails, dst may have got the beginning of the plaintext: throw it away.
func (a *App) DecryptStream(ctx context.Context, contextName string, dst io.Writer, src io.Reader, with ...Option) error {
	_, _, err := a.client.DecryptTo(ctx, dst, contextName, applyOptions(with).associatedData, src)
	return withStreamHint(err)
}

func withStreamHint(err error) error {
	if errors.Is(err, client.ErrCut) {
		return &hintError{err, "throw away what was written, and begin again"}
	}
	return withHint(err)
}
