package p11

/*
#include "functions.h"

// cs_finish calls C_Sign, C_Encrypt or C_Decrypt.
static cs_word cs_finish(void *list, int index, cs_word session, void *in, cs_word in_length, void *out,
		cs_word *length) {
	cs_word (*finish)(cs_word, void *, cs_word, void *, cs_word *) = ((cs_function_list *)list)->functions[index];
	return finish(session, in, in_length, out, length);
}

static cs_word cs_wrap(void *list, cs_word session, void *mechanism, cs_word wrapping, cs_word key, void *out,
		cs_word *length) {
	cs_word (*wrap)(cs_word, void *, cs_word, cs_word, void *, cs_word *) =
		((cs_function_list *)list)->functions[CS_WRAP_KEY];
	return wrap(session, mechanism, wrapping, key, out, length);
}

// cs_read calls C_GetAttributeValue for one attribute.
static cs_word cs_read(void *list, cs_word session, cs_word object, cs_word type, void *out, cs_word *length) {
	cs_word (*get)(cs_word, cs_word, void *, cs_word) = ((cs_function_list *)list)->functions[CS_GET_ATTRIBUTE_VALUE];
	struct { cs_word type; void *value; cs_word length; } attribute = {type, out, *length};
	cs_word code = get(session, object, &attribute, 1);
	*length = attribute.length;
	return code;
}
*/
import "C"

import (
	"bytes"
	"crypto/aes"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"reflect"
	"slices"
	"unsafe"

	"github.com/miekg/pkcs11"
)

// The calls in this file pass their own output buffer (PKCS#11 v2.40 section 5.2). miekg/pkcs11 would first ask for the
// output length, which can cost a round trip on a network HSM, and would leave a copy of the output in freed memory. It
// remains the fallback for a module that wants a larger buffer.

// signatureBytes holds the maximum output length of each mechanism.
var signatureBytes = map[uint]int{
	pkcs11.CKM_SHA256_HMAC:  sha256.Size,
	pkcs11.CKM_SHA384_HMAC:  sha512.Size384,
	pkcs11.CKM_SHA512_HMAC:  sha512.Size,
	pkcs11.CKM_AES_CMAC:     aes.BlockSize,
	pkcs11.CKM_ECDSA:        2 * 72, // P-521 needs 2 * 66, but a module may want room for a 571-bit curve
	pkcs11.CKM_RSA_PKCS:     4096 / 8,
	pkcs11.CKM_RSA_PKCS_PSS: 4096 / 8,
	MechanismEdDSA:          ed25519.SignatureSize, // NSS asks for a longer buffer and then rejects it
	MechanismMLDSA:          4627,                  // ML-DSA-87, FIPS 204 table 2
}

const (
	// encryptionOverhead is room for the AES-GCM tag, and for the 16-byte nonce that a Luna appends in FIPS mode.
	encryptionOverhead = gcmTagBits/8 + 16
	// keyBufferBytes is room for a wrapped RSA-4096 key or any public key.
	keyBufferBytes = 3072
)

// keyValues are the attributes that hold a shared secret or a public key.
var keyValues = []uint{pkcs11.CKA_VALUE, pkcs11.CKA_MODULUS, pkcs11.CKA_PUBLIC_EXPONENT, pkcs11.CKA_EC_POINT}

const errBufferTooSmall = pkcs11.Error(pkcs11.CKR_BUFFER_TOO_SMALL)

// functionList returns the CK_FUNCTION_LIST that ctx uses, which miekg/pkcs11 does not export. Asking the module again
// would not do: p11-kit creates an instance with its own sessions for each C_GetFunctionList call.
func functionList(ctx *pkcs11.Ctx) unsafe.Pointer {
	module := reflect.ValueOf(ctx).Elem().FieldByName("ctx")
	return module.Elem().FieldByName("sym").UnsafePointer()
}

// withBuffer returns what call writes to a new buffer, whose size must be positive.
func withBuffer(size int, call func(out unsafe.Pointer, length *C.cs_word) C.cs_word) ([]byte, error) {
	out := make([]byte, size)
	length := C.cs_word(size)
	code := call(unsafe.Pointer(&out[0]), &length)
	if code != pkcs11.CKR_OK {
		clear(out)
		return nil, pkcs11.Error(code)
	}

	length = min(length, C.cs_word(size))
	clear(out[length:]) // the caller can zeroize only what it receives
	return out[:length], nil
}

// operation is a single-part operation.
type operation struct {
	init, finish C.int // indexes in CK_FUNCTION_LIST
	// finishWithQuery asks for the output length first.
	finishWithQuery func(*pkcs11.Ctx, pkcs11.SessionHandle, []byte) ([]byte, error)
}

var (
	encryption = operation{C.CS_ENCRYPT_INIT, C.CS_ENCRYPT, (*pkcs11.Ctx).Encrypt}
	decryption = operation{C.CS_DECRYPT_INIT, C.CS_DECRYPT, (*pkcs11.Ctx).Decrypt}
	signing    = operation{C.CS_SIGN_INIT, C.CS_SIGN, (*pkcs11.Ctx).Sign}
)

// run performs an operation whose output has at most size bytes. A size of zero means that the limit is unknown.
func (l *Library) run(op operation, s pkcs11.SessionHandle, c *cMechanism, key pkcs11.ObjectHandle, data []byte,
	size int) ([]byte, error) {
	if err := l.begin(op, s, c, key); err != nil {
		return nil, err
	}
	if size == 0 {
		return op.finishWithQuery(l.Ctx, s, data)
	}

	in := data
	if len(in) == 0 { // the input pointer must not be null
		in = make([]byte, 1)
	}
	out, err := withBuffer(size, func(out unsafe.Pointer, length *C.cs_word) C.cs_word {
		return C.cs_finish(l.functions, op.finish, C.cs_word(s), unsafe.Pointer(&in[0]), C.cs_word(len(data)), out, length)
	})
	if !errors.Is(err, errBufferTooSmall) {
		return out, err
	}

	// PKCS#11 keeps the operation active after CKR_BUFFER_TOO_SMALL.
	out, err = op.finishWithQuery(l.Ctx, s, data)
	if !errors.Is(err, pkcs11.Error(pkcs11.CKR_OPERATION_NOT_INITIALIZED)) {
		return out, err
	}

	// Some modules end it. It produced no output, so an encryption can safely use the same nonce.
	return l.run(op, s, c, key, data, 0)
}

// WrapKey is C_WrapKey.
func (l *Library) WrapKey(s pkcs11.SessionHandle, m Mechanism, wrapping, key pkcs11.ObjectHandle) ([]byte, error) {
	c := m.inC()
	defer c.free()

	wrapped, err := withBuffer(keyBufferBytes, func(out unsafe.Pointer, length *C.cs_word) C.cs_word {
		return C.cs_wrap(l.functions, C.cs_word(s), c.pointer(), C.cs_word(wrapping), C.cs_word(key), out, length)
	})
	if needsQuery(wrapped, err) {
		return l.Ctx.WrapKey(s, c.list(), wrapping, key)
	}
	return bytes.Clone(wrapped), err // a stored key must not retain the whole buffer
}

// GetAttributeValue is C_GetAttributeValue.
func (l *Library) GetAttributeValue(s pkcs11.SessionHandle, o pkcs11.ObjectHandle, a []*pkcs11.Attribute) (
	[]*pkcs11.Attribute, error) {
	if len(a) != 1 || !slices.Contains(keyValues, a[0].Type) {
		return l.Ctx.GetAttributeValue(s, o, a)
	}

	value, err := withBuffer(keyBufferBytes, func(out unsafe.Pointer, length *C.cs_word) C.cs_word {
		return C.cs_read(l.functions, C.cs_word(s), C.cs_word(o), C.cs_word(a[0].Type), out, length)
	})
	if needsQuery(value, err) {
		clear(value)
		return l.Ctx.GetAttributeValue(s, o, a)
	}
	if err != nil {
		return nil, err
	}
	return []*pkcs11.Attribute{{Type: a[0].Type, Value: value}}, nil
}

// needsQuery reports whether a call with a buffer of keyBufferBytes must be repeated with a length query. A full buffer
// suggests that the module left the length unchanged or set it to CK_UNAVAILABLE_INFORMATION.
func needsQuery(out []byte, err error) bool {
	return errors.Is(err, errBufferTooSmall) || len(out) == keyBufferBytes
}
