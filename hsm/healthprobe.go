package hsm

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/miekg/pkcs11"
)

// probe is the periodic health check. It calls checkHealth and then verifies that one generation of the master and
// wrapping keys is still in the HSM; successive calls cycle through the generations. If a key of generation 1 is
// missing, the HSM is marked down. If a key of a later generation is missing, the HSM stays up and only that generation
// is unloaded.
func (t *Token) probe(s *session) error {
	if err := t.checkHealth(s); err != nil {
		return err
	}
	keys := t.keys.Load()
	if keys == nil || t.cfg.noKeyCheck {
		return nil
	}
	list := append(slices.Sorted(maps.Keys(keys.later)), 1)
	generation := list[int(t.nextCheck.Add(1))%len(list)]
	label, err := t.lostKey(s, keys, generation)
	switch class := classOf(err); {
	case class == classSession || class == classUnavailable:
		return err
	case label == "": // no key is known to be lost; a later check retries
		return nil
	case generation == 1:
		return fmt.Errorf("%w: %s was deleted or replaced", ErrOtherMaster, label)
	}
	t.cfg.Log.Error("key was deleted from the HSM or replaced", "token", t.cfg.TokenLabel, "label", label)
	t.unloadGeneration(generation)
	return nil
}

// lostKey returns the label of a loaded master or wrapping key of the given generation that is no longer in the HSM. It
// returns "" if it finds no missing key.
func (t *Token) lostKey(s *session, keys *keySet, generation uint32) (string, error) {
	handles := &keys.masterKeys
	if generation > 1 {
		handles = keys.later[generation]
		label := LabelOf(LabelMaster, generation)
		kcv, err := t.hmacKCV(s, handles.master)
		if err != nil {
			return t.missingObject(s, handles.master, label)
		}
		if !bytes.Equal(kcv, keys.identity.later[generation].Master) {
			return label, nil
		}
	}
	if !t.module.profile.Wraps() {
		return "", nil
	}
	wrapping := map[string]pkcs11.ObjectHandle{LabelWrapPrivate: handles.wrapPrivate, LabelWrapSecret: handles.wrapSecret}
	for label, h := range wrapping {
		if _, err := readAttribute(t.module, s, h, pkcs11.CKA_LABEL); err != nil {
			return t.missingObject(s, h, LabelOf(label, generation))
		}
	}
	return "", nil
}

// missingObject is called after an operation on an object failed. It returns label if a search confirms that the object
// no longer exists, and "" otherwise. The search is needed because modules return different error codes for a deleted
// object.
func (t *Token) missingObject(s *session, h pkcs11.ObjectHandle, label string) (string, error) {
	found, err := t.findLabel(s, label)
	if err != nil || slices.Contains(found, h) {
		return "", err
	}
	return label, nil
}
