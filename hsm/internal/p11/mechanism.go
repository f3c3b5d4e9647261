package p11

/*
#include <stdlib.h>
#include "functions.h"

// cs_init calls C_SignInit, C_EncryptInit or C_DecryptInit.
static cs_word cs_init(void *list, int index, cs_word session, void *mechanism, cs_word key) {
	cs_word (*init)(cs_word, void *, cs_word) = ((cs_function_list *)list)->functions[index];
	return init(session, mechanism, key);
}
*/
import "C"

import (
	"encoding/binary"
	"unsafe"

	"github.com/miekg/pkcs11"
)

// gcmTagBits is the AES-GCM tag length.
const gcmTagBits = 128

// hedgePreferred is CKH_HEDGE_PREFERRED, which also applies to ML-DSA without a parameter.
const hedgePreferred = 0

// arena owns the C memory of one operation.
type arena []unsafe.Pointer

// copy returns a copy of b in C memory, or nil if b is empty.
func (a *arena) copy(b []byte) unsafe.Pointer {
	if len(b) == 0 {
		return nil
	}
	p := C.CBytes(b)
	*a = append(*a, p)
	return p
}

// address is like copy, but returns the value of a pointer field.
func (a *arena) address(b []byte) uint { return uint(uintptr(a.copy(b))) }

func (a *arena) free() {
	for _, p := range *a {
		C.free(p)
	}
}

// words encodes a C structure or array that consists of CK_ULONGs and pointers.
func words(values ...uint) []byte {
	b := make([]byte, 0, 8*len(values))
	for _, v := range values {
		b = binary.NativeEndian.AppendUint64(b, uint64(v))
	}
	return b
}

// cMechanism is a Mechanism whose buffers are in C memory. Some modules read them in an operation's last call, whereas
// miekg/pkcs11 frees its own copies when the Init call returns.
type cMechanism struct {
	arena
	typ       uint
	parameter []byte
	nonce     unsafe.Pointer // AES-GCM only; the module may overwrite it
}

// inC copies m to C memory. The caller must call free after the operation's last call returns.
func (m Mechanism) inC() *cMechanism {
	c := &cMechanism{typ: m.Type, parameter: m.Parameter}
	switch {
	case m.GCM != nil: // CK_GCM_PARAMS
		c.nonce = c.copy(m.GCM.Nonce)
		length, aad := uint(len(m.GCM.Nonce)), m.GCM.AAD
		c.parameter = words(uint(uintptr(c.nonce)), length, 8*length, c.address(aad), uint(len(aad)), gcmTagBits)
	case m.OAEP != nil: // CK_RSA_PKCS_OAEP_PARAMS
		label := m.OAEP.SourceData
		c.parameter = words(m.OAEP.HashAlg, m.OAEP.MGF, m.OAEP.SourceType, c.address(label), uint(len(label)))
	case m.ECDH != nil: // CK_ECDH1_DERIVE_PARAMS
		shared, peer := m.ECDH.SharedData, m.ECDH.PublicKeyData
		c.parameter = words(m.ECDH.KDF, uint(len(shared)), c.address(shared), uint(len(peer)), c.address(peer))
	case len(m.Context) > 0: // CK_SIGN_ADDITIONAL_CONTEXT
		c.parameter = words(hedgePreferred, c.address(m.Context), uint(len(m.Context)))
	}
	return c
}

// list returns the mechanism in the form that miekg/pkcs11 expects.
func (c *cMechanism) list() []*pkcs11.Mechanism {
	return []*pkcs11.Mechanism{pkcs11.NewMechanism(c.typ, c.parameter)}
}

// pointer returns the mechanism as a CK_MECHANISM_PTR.
func (c *cMechanism) pointer() unsafe.Pointer {
	return c.copy(words(c.typ, c.address(c.parameter), uint(len(c.parameter))))
}

// begin starts an operation, and returns an InitError if that fails.
func (l *Library) begin(op operation, s pkcs11.SessionHandle, c *cMechanism, key pkcs11.ObjectHandle) error {
	code := C.cs_init(l.functions, op.init, C.cs_word(s), c.pointer(), C.cs_word(key))
	if code != pkcs11.CKR_OK {
		return &InitError{pkcs11.Error(code)}
	}
	return nil
}
