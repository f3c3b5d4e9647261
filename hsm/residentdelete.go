package hsm

import (
	"context"
	"encoding/binary"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
)

// DropKey deletes the objects of a resident key that this cluster's records name. It is idempotent, including across
// nodes that share the HSM. It logs and leaves any object that this cluster may not have created; ResidentKeys still
// lists that object.
func (t *Token) DropKey(ctx context.Context, label string) error {
	return t.dropResident(ctx, "hsm.DropKey", label, func(found []residentEntry) ([]residentEntry, error) {
		// Without a cluster ID, the only evidence is the label, so it must identify a single key.
		trustLabel := !t.cfg.cluster().Inherited && isSingleKey(found)
		var own []residentEntry
		for _, e := range found {
			if e.creator == keys.ThisCluster || e.creator == keys.UnknownCreator && e.expectedID && trustLabel {
				own = append(own, e)
			}
		}
		if len(own) < len(found) {
			t.logNotDeleted(label)
		}
		return own, nil
	})
}

// DropOrphan deletes every object with the label of a resident key that an operator selected. Unless foreign is true,
// it deletes nothing and returns fault.Conflict wrapping ErrNotOwner if an object lacks this cluster's ID. The caller
// must check that no key record names the label. A missing object is not an error.
func (t *Token) DropOrphan(ctx context.Context, label string, foreign bool) error {
	const op = "hsm.DropOrphan"
	return t.dropResident(ctx, op, label, func(found []residentEntry) ([]residentEntry, error) {
		for _, e := range found {
			if e.creator != keys.ThisCluster && !foreign {
				return nil, fault.Wrap(fault.Conflict, op, "HSM object "+label+" may belong to another cluster; "+
					"delete it only after confirming that no cluster or backup needs it", ErrNotOwner)
			}
		}
		return found, nil
	})
}

// residentEntry describes an object that has the label of a resident key.
type residentEntry struct {
	handle     pkcs11.ObjectHandle
	public     bool
	creator    keys.Creator
	expectedID bool // CKA_ID equals the label, or the profile does not set CKA_ID
}

// isSingleKey reports whether found has at most one public key and one other object.
func isSingleKey(found []residentEntry) bool {
	return len(found) < 2 || len(found) == 2 && found[0].public != found[1].public
}

// dropResident deletes the objects that choose selects from those with the given label.
func (t *Token) dropResident(ctx context.Context, op, label string,
	choose func([]residentEntry) ([]residentEntry, error)) error {
	if !keys.ValidResidentLabel(label) {
		return fieldError(op, "label", "the label must be "+keys.ResidentLabelPrefix+" followed by 24 hexadecimal digits")
	}
	return t.doSearch(ctx, op, func(s *session) error {
		t.ring.forget(residentID(label))
		found, err := t.residentEntries(s, label)
		if err == nil {
			found, err = choose(found)
		}
		if err != nil || len(found) == 0 {
			return err
		}
		for _, e := range found {
			// The handle is invalid if another node deleted the object, or if the HSM stores a key pair as one object.
			if err := t.module.DestroyObject(s.handle, e.handle); err != nil && classOf(err) != classObject {
				return notDeletedError(op, label, err)
			}
		}
		return t.syncFiles(op)
	})
}

func (t *Token) residentEntries(s *session, label string) ([]residentEntry, error) {
	found, err := t.findLabel(s, label)
	if err != nil {
		return nil, err
	}
	var entries []residentEntry
	for _, h := range found {
		e, err := t.residentEntry(s, h, label)
		if classOf(err) == classObject { // deleted since the search
			continue
		}
		if err != nil {
			return nil, err
		}
		entries = append(entries, e)
	}
	return entries, nil
}

func (t *Token) residentEntry(s *session, h pkcs11.ObjectHandle, label string) (e residentEntry, err error) {
	class, err := readAttribute(t.module, s, h, pkcs11.CKA_CLASS)
	if err != nil {
		return e, err
	}
	e.handle, e.public = h, len(class) == 8 && binary.NativeEndian.Uint64(class) == pkcs11.CKO_PUBLIC_KEY
	if e.creator, err = t.creatorOfObject(s, h, label); err != nil || e.creator != keys.UnknownCreator {
		return e, err
	}
	if e.expectedID = t.module.profile.OmitsID(); e.expectedID {
		return e, nil
	}
	id, err := readAttribute(t.module, s, h, pkcs11.CKA_ID)
	e.expectedID = string(id) == label
	return e, err
}

// ResidentKeys returns the label and the creator of each resident key in the HSM, whichever cluster uses it. PKCS#11
// cannot search by label prefix, so ResidentKeys reads the label of every secret and private key in the partition.
// Other operations can run between these calls.
func (t *Token) ResidentKeys(ctx context.Context) (map[string]keys.Creator, error) {
	const op = "hsm.ResidentKeys"
	var handles []pkcs11.ObjectHandle
	var generation uint64
	err := t.doSearch(ctx, op, func(s *session) error {
		handles, generation = nil, t.ring.currentGeneration()
		for _, class := range []uint{pkcs11.CKO_PRIVATE_KEY, pkcs11.CKO_SECRET_KEY} {
			found, err := t.module.Find(s.handle, []*pkcs11.Attribute{
				pkcs11.NewAttribute(pkcs11.CKA_CLASS, class), pkcs11.NewAttribute(pkcs11.CKA_TOKEN, true),
			})
			if err != nil {
				return err
			}
			handles = append(handles, found...)
		}
		_, err := t.module.GetTokenInfo(t.slot) // see findLabel
		return err
	})
	if err != nil {
		return nil, err
	}
	creators := map[string]keys.Creator{}
	for _, h := range handles {
		err := t.do(ctx, op, func(s *session) error {
			if t.ring.currentGeneration() != generation {
				return fault.New(fault.HSMUnavailable, op, "the HSM was reconnected while listing its keys; retry")
			}
			return t.addResident(s, h, creators)
		})
		if err != nil {
			return nil, err
		}
	}
	return creators, nil
}

// addResident adds the object h to creators if it is a resident key.
func (t *Token) addResident(s *session, h pkcs11.ObjectHandle, creators map[string]keys.Creator) error {
	label, err := readAttribute(t.module, s, h, pkcs11.CKA_LABEL)
	if err == nil && keys.ValidResidentLabel(string(label)) {
		var creator keys.Creator
		if creator, err = t.creatorOfObject(s, h, string(label)); err == nil {
			creators[string(label)] = max(creators[string(label)], creator)
		}
	}
	if classOf(err) == classObject { // deleted since the search
		return nil
	}
	return err
}
