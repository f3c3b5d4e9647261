package p11

import (
	"github.com/miekg/pkcs11"
)

// Module is a PKCS#11 module, in this process or another one. Its methods are the C_ functions of PKCS#11 v2.40 section 5
// with the same names and rules, apart from those documented here. Arguments and results are plain values without pointers
// into the memory of the module's process. Errors are pkcs11.Error (a CKR code), possibly wrapped.
//
// Goroutines may share a Module, but not a session. Nobody may call anything while Initialize or Finalize runs: most modules
// crash the process when they are finalised during a call.
type Module interface {
	Initialize() error
	// Finalize is C_Finalize. After it the module may be initialised again.
	Finalize() error

	GetInfo() (pkcs11.Info, error)
	GetSlotList(tokenPresent bool) ([]uint, error)
	GetTokenInfo(slot uint) (pkcs11.TokenInfo, error)
	GetMechanismList(slot uint) ([]uint, error)
	GetMechanismInfo(slot, mechanism uint) (pkcs11.MechanismInfo, error)
	InitToken(slot uint, soPIN []byte, label string) error
	InitPIN(s pkcs11.SessionHandle, pin []byte) error
	SetPIN(s pkcs11.SessionHandle, oldPIN, next []byte) error

	OpenSession(slot, flags uint) (pkcs11.SessionHandle, error)
	CloseSession(s pkcs11.SessionHandle) error
	Login(s pkcs11.SessionHandle, userType uint, pin []byte) error
	Logout(s pkcs11.SessionHandle) error

	// Find is C_FindObjectsInit, C_FindObjects until it gives no more, and C_FindObjectsFinal in every case.
	Find(s pkcs11.SessionHandle, template []*pkcs11.Attribute) ([]pkcs11.ObjectHandle, error)
	GetAttributeValue(s pkcs11.SessionHandle, o pkcs11.ObjectHandle, a []*pkcs11.Attribute) ([]*pkcs11.Attribute, error)
	SetAttributeValue(s pkcs11.SessionHandle, o pkcs11.ObjectHandle, a []*pkcs11.Attribute) error
	CreateObject(s pkcs11.SessionHandle, a []*pkcs11.Attribute) (pkcs11.ObjectHandle, error)
	CopyObject(s pkcs11.SessionHandle, o pkcs11.ObjectHandle, a []*pkcs11.Attribute) (pkcs11.ObjectHandle, error)
	DestroyObject(s pkcs11.SessionHandle, o pkcs11.ObjectHandle) error

	GenerateKey(s pkcs11.SessionHandle, m Mechanism, a []*pkcs11.Attribute) (pkcs11.ObjectHandle, error)
	GenerateKeyPair(s pkcs11.SessionHandle, m Mechanism, public, private []*pkcs11.Attribute) (
		pkcs11.ObjectHandle, pkcs11.ObjectHandle, error)
	WrapKey(s pkcs11.SessionHandle, m Mechanism, wrapping, key pkcs11.ObjectHandle) ([]byte, error)
	UnwrapKey(s pkcs11.SessionHandle, m Mechanism, unwrapping pkcs11.ObjectHandle, wrapped []byte, a []*pkcs11.Attribute) (
		pkcs11.ObjectHandle, error)
	DeriveKey(s pkcs11.SessionHandle, m Mechanism, base pkcs11.ObjectHandle, a []*pkcs11.Attribute) (pkcs11.ObjectHandle, error)

	// Sign is C_SignInit and C_Sign, Encrypt and Decrypt are their likes. When the first of the two fails, the error is an
	// InitError: the token has not seen the data.
	Sign(s pkcs11.SessionHandle, m Mechanism, key pkcs11.ObjectHandle, data []byte) ([]byte, error)
	// Encrypt writes the nonce that was used to m.GCM, because some tokens take one of their own.
	Encrypt(s pkcs11.SessionHandle, m Mechanism, key pkcs11.ObjectHandle, plaintext []byte) ([]byte, error)
	Decrypt(s pkcs11.SessionHandle, m Mechanism, key pkcs11.ObjectHandle, ciphertext []byte) ([]byte, error)
	GenerateRandom(s pkcs11.SessionHandle, n int) ([]byte, error)
}

// Mechanism is CK_MECHANISM as a plain value. At most one of its parameters is set.
type Mechanism struct {
	Type uint
	// Parameter is a structure without pointers, such as pkcs11.NewPSSParams returns.
	Parameter []byte
	GCM       *GCM
	OAEP      *pkcs11.OAEPParams
	ECDH      *pkcs11.ECDH1DeriveParams
}

// GCM has the parameters of CKM_AES_GCM. The tag is as long as it can be, 128 bits.
type GCM struct{ Nonce, AAD []byte }

// InitError is the failure of C_SignInit, C_EncryptInit or C_DecryptInit.
type InitError struct{ Err error }

func (e *InitError) Error() string { return e.Err.Error() }
func (e *InitError) Unwrap() error { return e.Err }
