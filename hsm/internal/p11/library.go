package p11

import (
	"bytes"
	"path/filepath"
	"sync"
	"unsafe"

	"github.com/miekg/pkcs11"
)

// Library is a Module that is loaded into this process.
type Library struct {
	*calls
	path     string
	reserved unsafe.Pointer // pReserved argument of C_Initialize, or nil; never freed

	functions   unsafe.Pointer        // see functionList
	functions32 func() unsafe.Pointer // see findFunctions32
	usedSlots   sync.Map              // slots in which a session was opened
}

// calls lets Library embed the miekg/pkcs11 context without exposing it as an exported field. Callers should use only
// the methods that Module declares.
type calls struct{ *pkcs11.Ctx }

var _ Module = (*Library)(nil)

var loaded = struct {
	sync.Mutex
	byPath map[string]*Library
}{byPath: map[string]*Library{}}

// Load opens the shared library at path, once per process. A library is never unloaded, because the cleanup routines of
// several modules are unsafe while other threads run.
//
// parameters, if not empty, is passed in pReserved of CK_C_INITIALIZE_ARGS, as NSS softokn requires.
func Load(path, parameters string) (*Library, error) {
	resolved, err := filepath.EvalSymlinks(path)
	if err != nil {
		return nil, openError(path, err)
	}
	loaded.Lock()
	defer loaded.Unlock()
	key := resolved + "\x00" + parameters
	if l := loaded.byPath[key]; l != nil {
		return l, nil
	}
	ctx, err := open(resolved)
	if err != nil {
		return nil, openError(path, err)
	}
	l := &Library{calls: &calls{ctx}, path: resolved, functions: functionList(ctx)}
	l.functions32 = sync.OnceValue(l.findFunctions32)
	if parameters != "" {
		l.reserved = cString(parameters)
	}
	loaded.byPath[key] = l
	return l, nil
}

// Initialize is C_Initialize with CKF_OS_LOCKING_OK.
func (l *Library) Initialize() error {
	return l.Ctx.Initialize(pkcs11.InitializeWithReserved(l.reserved))
}

// GetMechanismList returns the slot's mechanism types.
func (l *Library) GetMechanismList(slot uint) ([]uint, error) {
	list, err := l.Ctx.GetMechanismList(slot)
	types := make([]uint, len(list))
	for i, m := range list {
		types[i] = m.Mechanism
	}
	return types, err
}

// GetMechanismInfo is C_GetMechanismInfo.
func (l *Library) GetMechanismInfo(slot, mechanism uint) (pkcs11.MechanismInfo, error) {
	return l.Ctx.GetMechanismInfo(slot, []*pkcs11.Mechanism{pkcs11.NewMechanism(mechanism, nil)})
}

// InitToken calls C_InitToken. miekg/pkcs11 takes PINs as strings, which cannot be zeroized.
func (l *Library) InitToken(slot uint, soPIN []byte, label string) error {
	return l.Ctx.InitToken(slot, string(soPIN), label)
}

// InitPIN is C_InitPIN.
func (l *Library) InitPIN(s pkcs11.SessionHandle, pin []byte) error {
	return l.Ctx.InitPIN(s, string(pin))
}

// SetPIN is C_SetPIN.
func (l *Library) SetPIN(s pkcs11.SessionHandle, oldPIN, next []byte) error {
	return l.Ctx.SetPIN(s, string(oldPIN), string(next))
}

// Login is C_Login.
func (l *Library) Login(s pkcs11.SessionHandle, userType uint, pin []byte) error {
	return l.Ctx.Login(s, userType, string(pin))
}

// maxFind is the number of handles requested per C_FindObjects call.
const maxFind = 64

// Find returns the handles of all objects that match.
func (l *Library) Find(s pkcs11.SessionHandle, template []*pkcs11.Attribute) (found []pkcs11.ObjectHandle, err error) {
	if err := l.FindObjectsInit(s, template); err != nil {
		return nil, err
	}
	defer func() {
		if ferr := l.FindObjectsFinal(s); err == nil {
			err = ferr
		}
	}()
	for {
		some, _, err := l.FindObjects(s, maxFind)
		if err != nil {
			return nil, err
		}
		if len(some) == 0 {
			return found, nil
		}
		found = append(found, some...)
	}
}

// CreateObject is C_CreateObject.
func (l *Library) CreateObject(s pkcs11.SessionHandle, a []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
	a, free, err := nestInC(a)
	if err != nil {
		return 0, err
	}
	defer free()
	return l.Ctx.CreateObject(s, a)
}

// GenerateKey is C_GenerateKey.
func (l *Library) GenerateKey(s pkcs11.SessionHandle, m Mechanism, a []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
	a, free, err := nestInC(a)
	if err != nil {
		return 0, err
	}
	defer free()
	c := m.inC()
	defer c.free()
	return l.Ctx.GenerateKey(s, c.list(), a)
}

// GenerateKeyPair is C_GenerateKeyPair.
func (l *Library) GenerateKeyPair(s pkcs11.SessionHandle, m Mechanism, public, private []*pkcs11.Attribute) (
	pkcs11.ObjectHandle, pkcs11.ObjectHandle, error) {
	private, free, err := nestInC(private)
	if err != nil {
		return 0, 0, err
	}
	defer free()
	c := m.inC()
	defer c.free()
	return l.Ctx.GenerateKeyPair(s, c.list(), public, private)
}

// UnwrapKey calls C_UnwrapKey. It rejects an empty wrapped key, on which miekg/pkcs11 panics.
func (l *Library) UnwrapKey(s pkcs11.SessionHandle, m Mechanism, unwrapping pkcs11.ObjectHandle, wrapped []byte,
	a []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
	if len(wrapped) == 0 {
		return 0, pkcs11.Error(pkcs11.CKR_WRAPPED_KEY_LEN_RANGE)
	}
	a, free, err := nestInC(a)
	if err != nil {
		return 0, err
	}
	defer free()
	c := m.inC()
	defer c.free()
	return l.Ctx.UnwrapKey(s, c.list(), unwrapping, wrapped, a)
}

// DeriveKey is C_DeriveKey.
func (l *Library) DeriveKey(s pkcs11.SessionHandle, m Mechanism, base pkcs11.ObjectHandle, a []*pkcs11.Attribute) (
	pkcs11.ObjectHandle, error) {
	c := m.inC()
	defer c.free()
	return l.Ctx.DeriveKey(s, c.list(), base, a)
}

// Sign is C_SignInit and C_Sign.
func (l *Library) Sign(s pkcs11.SessionHandle, m Mechanism, key pkcs11.ObjectHandle, data []byte) ([]byte, error) {
	c := m.inC()
	defer c.free()
	return l.run(signing, s, c, key, data, signatureBytes[m.Type])
}

// Encrypt is C_EncryptInit and C_Encrypt.
func (l *Library) Encrypt(s pkcs11.SessionHandle, m Mechanism, key pkcs11.ObjectHandle, plaintext []byte) ([]byte, error) {
	c := m.inC()
	defer c.free()

	ciphertext, err := l.run(encryption, s, c, key, plaintext, len(plaintext)+encryptionOverhead)
	if err == nil && m.GCM != nil {
		m.GCM.Nonce = bytes.Clone(unsafe.Slice((*byte)(c.nonce), len(m.GCM.Nonce))) // #nosec G103 -- owned by c
	}
	return ciphertext, err
}

// Decrypt is C_DecryptInit and C_Decrypt.
func (l *Library) Decrypt(s pkcs11.SessionHandle, m Mechanism, key pkcs11.ObjectHandle, ciphertext []byte) ([]byte, error) {
	c := m.inC()
	defer c.free()
	return l.run(decryption, s, c, key, ciphertext, len(ciphertext))
}
