package hsm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm/internal/hkdf"
)

// legacyKeyKind describes a legacy key: the 32-byte HMAC-SHA256 master key imported from another deployment.
var legacyKeyKind = func() *keyKind {
	k := *keyKindsByName[algs.HMACSHA256]
	k.maxImportBytes = k.bits / 8
	return &k
}()

// LabelLegacy returns the HSM label of imported master key number n.
func LabelLegacy(n uint32) string { return fmt.Sprintf("cs-legacy-%d", n) }

// legacyObject describes the persistent object for an imported deployment's master key. It has the attributes of the
// appliance's master key, but is non-extractable.
//
// CKA_VALUE_LEN is omitted, because some modules reject it in C_UnwrapKey and SoftHSM2 does not report it for unwrapped
// keys. The key's length is checked before the object is created. CKA_MODIFIABLE comes last because SoftHSM2 rejects
// attributes that follow it.
func legacyObject() object {
	o := secretKey(pkcs11.CKK_GENERIC_SECRET, pkcs11.CKM_SHA256_HMAC, nil, pkcs11.CKA_SIGN)
	var last attribute
	o.attributes = slices.DeleteFunc(o.attributes, func(a attribute) bool {
		if a.typ == pkcs11.CKA_MODIFIABLE {
			last = a
		}
		return a.typ == pkcs11.CKA_MODIFIABLE || a.typ == pkcs11.CKA_VALUE_LEN || a.typ == pkcs11.CKA_EXTRACTABLE
	})
	o.attributes = append(o.attributes, attribute{"CKA_EXTRACTABLE", pkcs11.CKA_EXTRACTABLE, false}, last)
	return o
}

// UnwrapLegacy imports the 32-byte master key (HKDF PRK) of another deployment. The key must be wrapped in the format
// that ImportWrapped accepts. UnwrapLegacy leaves no persistent object in the HSM. blob is the key wrapped under
// cs-wrap-secret-N, for use with LegacyExpand on any node. kcv is the key check value: the first 8 bytes of
// HMAC-SHA256(key, "cryptoserve/kcv").
//
// If wrapped is invalid, UnwrapLegacy returns fault.Malformed for the request field wrapped_key.
func (t *Token) UnwrapLegacy(ctx context.Context, tenant string, pairBlob, wrapped []byte) (blob, kcv []byte, err error) {
	const op = "hsm.UnwrapLegacy"
	err = t.doLegacy(ctx, op, func(s *session) error {
		if _, blob, err = t.importKey(ctx, op, s, tenant, legacyKeyKind, pairBlob, wrapped); err != nil {
			return err
		}
		kcv, err = t.legacyKCV(ctx, op, s, blob)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	return blob, kcv, nil
}

// KeepLegacy stores a key accepted by UnwrapLegacy in this HSM as cs-legacy-<n>, a non-extractable object restricted to
// CKM_SHA256_HMAC. It is idempotent.
//
// It returns fault.Conflict if a different key has that label. In that case, LegacyExpand still works by unwrapping the
// blob from UnwrapLegacy.
func (t *Token) KeepLegacy(ctx context.Context, n uint32, kcv, pairBlob, wrapped []byte) error {
	const op = "hsm.KeepLegacy"
	return t.doLegacy(ctx, op, func(s *session) error { return t.storeLegacy(ctx, op, s, n, kcv, pairBlob, wrapped) })
}

// DropLegacy deletes the object cs-legacy-<n> if it exists and has the given key check value. An object that may belong
// to another cluster is logged and left in place.
func (t *Token) DropLegacy(ctx context.Context, n uint32, kcv []byte) error {
	const op = "hsm.DropLegacy"
	return t.do(ctx, op, func(s *session) error {
		h, ok, err := t.findLegacy(s, n, kcv)
		if err != nil || !ok {
			return err
		}
		creator, err := t.creatorOfObject(s, h, LabelLegacy(n))
		if err != nil {
			return err
		}
		if creator == keys.OtherCluster || creator == keys.UnknownCreator && t.cfg.cluster().Inherited {
			t.logNotDeleted(LabelLegacy(n))
			return nil
		}
		if err := t.module.DestroyObject(s.handle, h); err != nil {
			return err
		}
		return t.syncFiles(op)
	})
}

func (t *Token) doLegacy(ctx context.Context, op string, work func(*session) error) error {
	if err := t.lockKeygen(ctx, op); err != nil {
		return err
	}
	defer t.unlockKeygen()
	return t.do(ctx, op, func(s *session) error {
		if err := t.checkSupported(op, importPairKind); err != nil {
			return err
		}
		return work(s)
	})
}

func (t *Token) legacyKCV(ctx context.Context, op string, s *session, blob []byte) (kcv []byte, err error) {
	err = t.withWrapped(ctx, op, s, legacyKeyKind, blob, func(held *cachedKey) error {
		kcv, err = t.hmacKCV(s, held.handle)
		return err
	})
	return kcv, err
}

// storeLegacy stores an imported master key as the HSM object cs-legacy-<n>, unless that object already holds the same
// key, and syncs the HSM's files to disk.
func (t *Token) storeLegacy(ctx context.Context, op string, s *session, n uint32, kcv, pairBlob, wrapped []byte) error {
	label := LabelLegacy(n)
	found, err := t.findLabel(s, label)
	if err != nil {
		return err
	}
	if len(found) == 0 {
		return t.createLegacy(ctx, op, s, n, kcv, pairBlob, wrapped)
	}
	switch _, ok, err := t.findLegacy(s, n, kcv); {
	case err != nil:
		return err
	case !ok:
		return fault.New(fault.Conflict, op, "the HSM already holds a different "+label+
			", which may belong to another deployment; import under another key number, or delete the existing "+
			"key with the vendor utility")
	}
	return t.syncFiles(op) // an earlier call may have been interrupted before syncing
}

// syncFiles calls Config.AfterLogin to sync object changes to disk.
func (t *Token) syncFiles(op string) error {
	if t.cfg.AfterLogin == nil {
		return nil
	}
	if err := t.cfg.AfterLogin(); err != nil {
		return fault.Wrap(fault.HSMUnavailable, op, "failed to sync the HSM's files after a key change", err)
	}
	return nil
}

func (t *Token) createLegacy(ctx context.Context, op string, s *session, n uint32, kcv, pairBlob, wrapped []byte) (err error) {
	label, o := LabelLegacy(n), legacyObject()
	h, err := t.unwrapImported(ctx, op, s, pairBlob, wrapped, o.template(label))
	if err != nil {
		return err
	}
	defer func() {
		if err == nil {
			return
		}
		if derr := t.module.DestroyObject(s.handle, h); derr != nil {
			err = fault.Wrap(fault.HSMUnavailable, op, "failed to delete "+label+" from the HSM after a failed "+
				"import; import the same key again, or delete the object "+
				"with the vendor utility", errors.Join(err, derr))
		}
	}()
	if _, ok, err := t.findLegacy(s, n, kcv); err != nil || !ok {
		return errors.Join(err, errKeyMismatch)
	}
	return t.syncFiles(op)
}

// findLegacy returns the cs-legacy-<n> object that has the expected attributes and key check value. It ignores objects
// that do not match.
func (t *Token) findLegacy(s *session, n uint32, kcv []byte) (h pkcs11.ObjectHandle, ok bool, err error) {
	label, o := LabelLegacy(n), legacyObject()
	found, err := t.findLabel(s, label)
	if err != nil {
		return 0, false, err
	}
	for _, h := range found {
		err := o.check(t.module, s, h, label)
		if err == nil {
			var got []byte
			if got, err = t.hmacKCV(s, h); err == nil && bytes.Equal(got, kcv) {
				return h, true, nil
			}
		}
		if class := classOf(err); class == classSession || class == classUnavailable || class == classPIN {
			return 0, false, err
		}
		t.cfg.Log.Warn("ignoring an HSM object that has the label of an imported master key but does not match it",
			"token", t.cfg.TokenLabel, "label", label)
	}
	return 0, false, nil
}

// MaxLegacyExpand is the maximum output length of LegacyExpand in bytes.
const MaxLegacyExpand = 64

// LegacyExpand is like Expand but derives 1 to MaxLegacyExpand bytes from a master key that was imported from another
// deployment. If this HSM has an object cs-legacy-<n> with the check value kcv, LegacyExpand uses it. Otherwise it
// unwraps blob, the wrapped key from UnwrapLegacy, and returns fault.Conflict if that key does not match kcv.
func (t *Token) LegacyExpand(ctx context.Context, n uint32, blob, kcv, info []byte, length int) (sensitive.Bytes, error) {
	const op = "hsm.LegacyExpand"
	if length < 1 || length > MaxLegacyExpand {
		return sensitive.Bytes{}, fault.New(fault.Malformed, op, "length must be between 1 and 64 bytes")
	}
	if err := checkBlob(op, blob); err != nil {
		return sensitive.Bytes{}, err
	}
	if t.isResident(blob) {
		return t.expandMigrated(ctx, op, blob, kcv, info, length)
	}
	id := blobID(LabelLegacy(n), kcv, blob)
	var out []byte
	err := t.do(ctx, op, func(s *session) error {
		keys, err := t.loadedKeys(op)
		if err != nil {
			return err
		}
		return t.withKey(ctx, op, s, id, func(keeper *session) (pkcs11.ObjectHandle, bool, error) {
			return t.openLegacy(op, keeper, keys, n, blob, kcv)
		}, func(held *cachedKey) error {
			out, err = hkdf.Expand(func(message []byte) ([]byte, error) { return t.hmac(s, held.handle, message) }, info, length)
			return err
		})
	})
	if err != nil {
		return sensitive.Bytes{}, err
	}
	return sensitive.New(out), nil
}

func (t *Token) openLegacy(op string, keeper *session, keys *keySet, n uint32, blob, kcv []byte) (
	h pkcs11.ObjectHandle, permanent bool, err error) {
	h, ok, err := t.findLegacy(keeper, n, kcv)
	if ok || err != nil {
		return h, true, err
	}
	if err := t.checkSupported(op, legacyKeyKind); err != nil {
		return 0, false, err
	}
	h, err = t.unwrapKind(op, keeper, keys, legacyKeyKind, blob)
	if err != nil {
		return 0, false, err
	}
	got, err := t.hmacKCV(keeper, h)
	if err == nil && !bytes.Equal(got, kcv) {
		err = fault.New(fault.Conflict, op, "the imported master key does not match its key check value")
	}
	if err != nil {
		return 0, false, errors.Join(err, t.module.DestroyObject(keeper.handle, h))
	}
	return h, false, nil
}
