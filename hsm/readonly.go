package hsm

import (
	"log/slog"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/p11"
)

// LabelDrillNode is the label of the only persistent key that Config.ReadOnly allows creating. No cluster member uses
// it, and all drills on an HSM share it.
const LabelDrillNode = LabelNode + "-drill"

// ErrReadOnly is the error of an operation that Config.ReadOnly forbids.
var ErrReadOnly = fault.New(fault.Conflict, "hsm.ReadOnly",
	"this node runs a drill, which cannot store keys in the HSM or change its PIN")

// readOnlyModule implements Config.ReadOnly. It does not rely on read-only sessions, which modules need not enforce.
type readOnlyModule struct {
	p11.Module
	log *slog.Logger
}

// persists reports whether a template describes a persistent object other than the drills' node key.
func persists(template []*pkcs11.Attribute) bool {
	persistent := false
	for _, a := range template {
		switch {
		case a.Type == pkcs11.CKA_LABEL && string(a.Value) == LabelDrillNode:
			return false
		case a.Type == pkcs11.CKA_TOKEN:
			persistent = !sameValue([]byte{0}, a.Value)
		}
	}
	return persistent
}

// DestroyObject keeps a persistent object and succeeds, because its callers would retry forever.
func (m readOnlyModule) DestroyObject(s pkcs11.SessionHandle, h pkcs11.ObjectHandle) error {
	persistent, err := readAttribute(m, &session{handle: s}, h, pkcs11.CKA_TOKEN)
	if err != nil && !isRefusal(err) {
		return err
	}
	if sameValue([]byte{0}, persistent) {
		return m.Module.DestroyObject(s, h)
	}
	m.log.Info("skipped deleting an HSM object because this node runs a drill")
	return nil
}

func (readOnlyModule) InitToken(uint, []byte, string) error              { return ErrReadOnly }
func (readOnlyModule) InitPIN(pkcs11.SessionHandle, []byte) error        { return ErrReadOnly }
func (readOnlyModule) SetPIN(pkcs11.SessionHandle, []byte, []byte) error { return ErrReadOnly }

func (readOnlyModule) SetAttributeValue(pkcs11.SessionHandle, pkcs11.ObjectHandle, []*pkcs11.Attribute) error {
	return ErrReadOnly
}

func (readOnlyModule) CopyObject(pkcs11.SessionHandle, pkcs11.ObjectHandle, []*pkcs11.Attribute) (
	pkcs11.ObjectHandle, error) {
	return 0, ErrReadOnly
}

func (m readOnlyModule) CreateObject(s pkcs11.SessionHandle, a []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
	if persists(a) {
		return 0, ErrReadOnly
	}
	return m.Module.CreateObject(s, a)
}

func (m readOnlyModule) GenerateKey(s pkcs11.SessionHandle, how p11.Mechanism, a []*pkcs11.Attribute) (
	pkcs11.ObjectHandle, error) {
	if persists(a) {
		return 0, ErrReadOnly
	}
	return m.Module.GenerateKey(s, how, a)
}

func (m readOnlyModule) GenerateKeyPair(s pkcs11.SessionHandle, how p11.Mechanism,
	public, private []*pkcs11.Attribute) (pkcs11.ObjectHandle, pkcs11.ObjectHandle, error) {
	if persists(public) || persists(private) {
		return 0, 0, ErrReadOnly
	}
	return m.Module.GenerateKeyPair(s, how, public, private)
}

func (m readOnlyModule) UnwrapKey(s pkcs11.SessionHandle, how p11.Mechanism, with pkcs11.ObjectHandle, wrapped []byte,
	a []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
	if persists(a) {
		return 0, ErrReadOnly
	}
	return m.Module.UnwrapKey(s, how, with, wrapped, a)
}

func (m readOnlyModule) DeriveKey(s pkcs11.SessionHandle, how p11.Mechanism, base pkcs11.ObjectHandle,
	a []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
	if persists(a) {
		return 0, ErrReadOnly
	}
	return m.Module.DeriveKey(s, how, base, a)
}

func (m readOnlyModule) DecapsulateKey(s pkcs11.SessionHandle, how p11.Mechanism, key pkcs11.ObjectHandle,
	ciphertext []byte, a []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
	if persists(a) {
		return 0, ErrReadOnly
	}
	return m.Module.DecapsulateKey(s, how, key, ciphertext, a)
}
