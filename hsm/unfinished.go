package hsm

import (
	"context"
	"slices"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
)

// DiscardUnfinishedNodeKey deletes the objects left by an interrupted generation of the node key pair, so that the pair
// can be generated again. It never deletes private key material. Call it only before the node is set up: afterward, an
// incomplete pair means that the HSM is damaged.
func (t *Token) DiscardUnfinishedNodeKey(ctx context.Context) error {
	const op = "hsm.DiscardUnfinishedNodeKey"
	return t.doExclusive(ctx, op, func(all []*session) error { return t.discardUnfinishedNodeKey(op, all) })
}

func (t *Token) discardUnfinishedNodeKey(op string, all []*session) error {
	if t.cfg.ReadOnly || t.keys.Load() != nil {
		return nil
	}

	s := all[0]
	if found, err := t.findUnfinishedNodeKey(op, s); err != nil || len(found) == 0 {
		return err
	}

	// A lost login or a stale cache hides the private key of a complete pair, so confirm on a new connection.
	if err := t.reconnect(all); err != nil {
		return err
	}
	found, err := t.findUnfinishedNodeKey(op, s)
	if err != nil || len(found) == 0 {
		return err
	}

	label := t.cfg.NodeLabel
	if err := t.rejectForeign(op, s, label); err != nil {
		return err
	}

	t.cfg.Log.Warn("deleting an unfinished node key pair", "token", t.cfg.TokenLabel, "label", label)
	for _, h := range found { // another search by label could return an object that was not examined
		if err := t.module.DestroyObject(s.handle, h); err != nil {
			return notDeletedError(op, label, err)
		}
	}
	return nil
}

// findUnfinishedNodeKey returns the objects with the node key's label, unless one may hold private key material.
func (t *Token) findUnfinishedNodeKey(op string, s *session) ([]pkcs11.ObjectHandle, error) {
	label := t.cfg.NodeLabel
	found, err := t.findLabel(s, label)
	if err != nil {
		return nil, err
	}

	if !slices.ContainsFunc(found, func(h pkcs11.ObjectHandle) bool { return t.mayHoldSecret(s, h) }) {
		return found, nil
	}

	if len(found) == 1 {
		return nil, fault.New(fault.Conflict, op, "the key pair "+label+" in the HSM is incomplete and was left untouched; "+
			"if no node uses it, delete it with the vendor utility and retry")
	}
	return nil, nil
}

// mayHoldSecret reports true unless h is known to be a public key, or an EC private key without key material.
//
// SoftHSM2 stores the public key before the private key, each in two steps: first the template, and then the key
// material along with CKA_LOCAL and the private key's curve.
func (t *Token) mayHoldSecret(s *session, h pkcs11.ObjectHandle) bool {
	has := func(typ uint, want any) bool {
		got, err := readAttribute(t.module, s, h, typ)
		return err == nil && attributeEquals(attribute{typ: typ, want: want}, got)
	}
	if has(pkcs11.CKA_CLASS, uint(pkcs11.CKO_PUBLIC_KEY)) {
		return false
	}

	isEC := has(pkcs11.CKA_KEY_TYPE, uint(pkcs11.CKK_EC))
	templateOnly := isEC && has(pkcs11.CKA_LOCAL, false) && has(pkcs11.CKA_EC_PARAMS, []byte{})
	return !templateOnly
}
