package hsm

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
)

// ReceiveKeys unwraps the cluster keys into an HSM that PrepareJoin has prepared. The keys get the attributes listed in
// objects.go. ReceiveKeys then reconnects, verifies the keys against the transfer's check values, deletes the cs-join
// key pair and loads the keys. It is safe to retry, even after a crash: if the keys were already received, it only
// loads them.
//
// On failure, it deletes the unwrapped keys and keeps cs-join for another attempt. Verified keys stay if cs-join is
// already partly deleted. If a key is not wrapped for this HSM, it returns fault.Malformed for the request field
// "transfer". If a check value differs, it returns fault.Conflict wrapping ErrOtherMaster.
func (t *Token) ReceiveKeys(ctx context.Context, transfer Transfer) error {
	const op = "hsm.ReceiveKeys"
	return t.doExclusive(ctx, op, func(all []*session) error {
		present, _, joining, err := t.inventory(all[0])
		if err != nil {
			return err
		}
		if joining {
			return t.receiveKeys(op, all, &transfer)
		}
		if len(present) < len(t.specs) {
			return fault.Wrap(fault.Conflict, op, "the HSM is not prepared to receive keys because it has no key pair "+LabelJoin+"; start the join again",
				ErrNotProvisioned)
		}
		keys, err := t.findMatchingKeys(op, all[0], transfer.KeyCheckValues)
		if err != nil {
			return err
		}
		t.keys.Store(keys)
		return t.syncFiles(op) // an earlier call may have been interrupted after deleting cs-join
	})
}

func (t *Token) receiveKeys(op string, all []*session, transfer *Transfer) (err error) {
	if t.keys.Load() != nil {
		return fault.New(fault.Conflict, op, "this node already uses the cluster keys in the HSM, but the HSM "+
			"also holds the join key pair "+LabelJoin+
			"; nothing was changed. Delete that key pair with the vendor utility")
	}

	pair, err := t.findLabel(all[0], LabelJoin)
	if err != nil {
		return err
	}
	if len(pair) == 1 { // completeJoin was interrupted, so the keys cannot be unwrapped again
		keys, err := t.findMatchingKeys(op, all[0], transfer.KeyCheckValues)
		if err != nil {
			return err
		}
		return t.completeJoin(op, all[0], keys)
	}

	if err := t.deleteReceived(op, all[0]); err != nil {
		return err
	}
	if err := t.deleteTrustedTestKeys(all[0]); err != nil {
		return err
	}

	verified := false
	defer func() {
		if err == nil {
			return
		}
		if !verified || t.holdsJoinPair(all[0]) {
			err = errors.Join(err, t.deleteReceived(op, all[0]))
		}
	}()
	if err := t.unwrapKeys(op, all[0], transfer, &joinSpec, t.generationSpecs(1)); err != nil {
		return err
	}
	if _, err := t.findMatchingKeys(op, all[0], transfer.KeyCheckValues); err != nil {
		return err
	}
	// Reconnect so that the keys are read from persistent storage, as in Provision.
	if err := t.reconnect(all); err != nil {
		return err
	}
	keys, err := t.findMatchingKeys(op, all[0], transfer.KeyCheckValues)
	if err != nil {
		return err
	}

	verified = true
	return t.completeJoin(op, all[0], keys)
}

// holdsJoinPair reports whether both cs-join keys are known to exist, so that a transfer can be unwrapped again.
func (t *Token) holdsJoinPair(s *session) bool {
	pair, err := t.findLabel(s, LabelJoin)
	return err == nil && len(pair) == 2
}

// completeJoin deletes the cs-join key pair and loads the verified keys.
func (t *Token) completeJoin(op string, s *session, keys *keySet) error {
	// Deleting the cs-join key pair marks the join as complete, so the received keys must be on disk first.
	if err := t.syncFiles(op); err != nil {
		return err
	}
	if err := t.deleteLabels(op, s, LabelJoin); err != nil {
		return err
	}
	t.keys.Store(keys)
	return t.syncFiles(op)
}

// unwrapKeys unwraps the transferred master key and both wrapping keys, and checks their attributes. The "receiving"
// parameter identifies the RSA key pair to unwrap with.
func (t *Token) unwrapKeys(op string, s *session, transfer *Transfer, receiving *keySpec, rows []keySpec) error {
	at := slices.IndexFunc(importOAEP, func(o *oaep) bool { return o.name == transfer.OAEPHash })
	if at < 0 {
		return fieldError(op, "transfer", "the transfer's OAEP hash must be SHA-256 or SHA-1")
	}
	pair, err := t.find(s, receiving)
	if err != nil {
		return err
	}
	blobs := [][]byte{transfer.Master, transfer.WrapPrivate, transfer.WrapSecret} // in keySpecs order
	for i := range rows {
		sp, blob := &rows[i], blobs[i]
		if len(blob) != joinKeyBits/8 {
			return fieldError(op, "transfer", fmt.Sprintf("transferred key %s is %d bytes, expected %d", sp.label, len(blob), joinKeyBits/8))
		}
		if err := t.unwrapKey(s, importOAEP[at], pair, blob, sp); err != nil {
			if t.causedByBlob(s, err) {
				return &fault.Error{Kind: fault.Malformed, Op: op, Err: err, Detail: "transferred key " + sp.label + " cannot be unwrapped with this HSM's " +
					receiving.label + " key; it is corrupt or from an earlier attempt. No keys were stored; start " +
					"the join again",
					Fields: []fault.Field{{Name: "transfer", Detail: "the keys are not wrapped for this HSM"}}}
			}
			return fmt.Errorf("receive %s: %w", sp.label, err)
		}
		if _, err := t.find(s, sp); err != nil {
			return err
		}
	}
	return nil
}

// unwrapKey unwraps one transferred master or wrapping key. CKA_MODIFIABLE comes last in the template, because
// SoftHSM2's C_UnwrapKey rejects any attribute after it with CKR_ATTRIBUTE_READ_ONLY. SoftHSM2 also rejects
// CKA_VALUE_LEN, so it is omitted; a key of the wrong length is detected by its check value instead.
func (t *Token) unwrapKey(s *session, hash *oaep, pair pkcs11.ObjectHandle, blob []byte, sp *keySpec) error {
	first := sp.private
	first.attributes = slices.DeleteFunc(slices.Clone(first.attributes), func(a attribute) bool {
		return a.typ == pkcs11.CKA_MODIFIABLE || a.typ == pkcs11.CKA_VALUE_LEN
	})
	template := append(first.template(sp.label), pkcs11.NewAttribute(pkcs11.CKA_MODIFIABLE, false))
	_, err := t.module.UnwrapKey(s.handle, hash.mechanism(nil), pair, blob, template)
	return err
}

// causedByBlob reports whether an unwrap failed because of the wrapped key: either the HSM rejected it, or the HSM
// returned a generic error but is healthy.
func (t *Token) causedByBlob(s *session, err error) bool {
	code, row, _ := lookUpCKR(err)
	switch {
	case row.kind == fault.DecryptFailed:
		return true
	case code == pkcs11.CKR_GENERAL_ERROR || code == pkcs11.CKR_FUNCTION_FAILED:
		return t.checkHealth(s) == nil
	default:
		return false
	}
}

// findMatchingKeys finds and verifies every key. It fails if the keys do not have the expected check values.
func (t *Token) findMatchingKeys(op string, s *session, want KCVs) (*keySet, error) {
	keys, err := t.findKeys(s)
	if err != nil {
		return nil, err
	}
	return keys, checkKeysMatch(op, keys, want)
}

func checkKeysMatch(op string, keys *keySet, want KCVs) error {
	if label, differs := want.differs(keys.identity.kcvs()); differs {
		return fault.Wrap(fault.Conflict, op, "key "+label+" in the HSM cannot be used because its check value "+
			"differs from the cluster's", ErrOtherMaster)
	}
	return nil
}

// AdoptKeys loads cluster keys that the HSM already holds, either because several nodes share the HSM or because the
// keys were copied with the vendor utility. It generates the node key if it is missing. The keys must match the given
// check values. A node that does not know the cluster's check values yet can pass empty values to accept any keys.
//
// A cloned HSM may also hold the node key of the node that it was cloned from, and AdoptKeys cannot detect this. It
// therefore reuses an existing node key only if Config.NodeLabel is set to a custom label. If a key with the default
// label cs-node exists, it returns fault.Conflict.
//
// It returns fault.Unavailable wrapping ErrNotProvisioned if a key is missing, and fault.Conflict wrapping
// ErrOtherMaster if a key differs. On failure, it deletes any node key that it generated and can be retried.
func (t *Token) AdoptKeys(ctx context.Context, want KCVs) error {
	const op = "hsm.AdoptKeys"
	return t.doExclusive(ctx, op, func(all []*session) error { return t.adoptKeys(op, all, want) })
}

func (t *Token) adoptKeys(op string, all []*session, want KCVs) (err error) {
	s := all[0]
	if keys := t.keys.Load(); keys != nil {
		return checkKeysMatch(op, keys, want)
	}
	if err := t.discardUnfinishedNodeKey(op, all); err != nil {
		return err
	}

	_, missing, joining, err := t.inventory(s)
	if err != nil {
		return err
	}
	if joining {
		return fault.New(fault.Conflict, op, "the HSM holds the key pair "+LabelJoin+" from an incomplete key transfer; "+
			"finish that join or use an empty PKCS#11 token")
	}
	keys, err := t.findSharedKeys(s)
	if err != nil {
		return err
	}
	if len(want.Master) == 0 && len(want.WrapPrivate) == 0 && len(want.WrapSecret) == 0 {
		want = keys.identity.kcvs()
	}
	if err := checkKeysMatch(op, keys, want); err != nil {
		return err
	}
	node := t.nodeSpec()
	switch {
	case slices.Contains(missing, node.label):
		defer func() {
			if err != nil {
				err = errors.Join(err, t.deleteLabels(op, all[0], node.label))
			}
		}()
		if _, err := t.generate(s, node); err != nil {
			return fmt.Errorf("generate %s: %w", node.label, err)
		}
	case node.label == LabelNode:
		return fault.New(fault.Conflict, op, "the HSM already holds the node key "+LabelNode+", which may belong to another node; configure a unique "+
			"key label for this node")
	}
	if err := t.reconnect(all); err != nil {
		return err
	}
	if keys, err = t.findMatchingKeys(op, all[0], want); err != nil {
		return err
	}
	t.keys.Store(keys)
	return nil
}
