package hsm

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
)

// ErrNoGeneration means that the HSM lacks the requested key generation. A generation is a master key and its two
// wrapping keys; each master key rotation adds one.
var ErrNoGeneration = errors.New("the HSM has no master key of this generation")

// masterKeys holds the HSM object handles of one key generation: a master key and its two wrapping keys. All nodes
// share these keys.
type masterKeys struct {
	master      pkcs11.ObjectHandle
	wrapPrivate pkcs11.ObjectHandle // 0, like wrapSecret, if the HSM has no wrapping keys
	wrapSecret  pkcs11.ObjectHandle
	// unexportable means that the profile is exportable, but the master key was generated without CKA_EXTRACTABLE.
	unexportable bool
}

// LabelOf converts the HSM label of a generation 1 key to the label of the corresponding key in the given generation.
// For example, cs-master-1 becomes cs-master-2 for generation 2.
func LabelOf(label string, generation uint32) string {
	return strings.TrimSuffix(label, "1") + strconv.FormatUint(uint64(generation), 10)
}

// generationSpecs describes the master key and the wrapping keys of one generation.
func (t *Token) generationSpecs(generation uint32) []keySpec {
	var list []keySpec
	for _, sp := range t.specs {
		if sp.label != t.cfg.NodeLabel {
			sp.label = LabelOf(sp.label, generation)
			list = append(list, sp)
		}
	}
	return list
}

// generation returns the handles of the master and wrapping keys of the given generation. Zero means generation 1,
// because older stored records have no generation number.
func (t *Token) generation(op string, k *keySet, generation uint32) (*masterKeys, error) {
	if generation <= 1 {
		return &k.masterKeys, nil
	}
	if g := k.later[generation]; g != nil && t.hasExpectedKCV(generation, k.identity.later[generation].Master) {
		return g, nil
	}
	return nil, fault.Wrap(fault.HSMUnavailable, op, fmt.Sprintf("this node's HSM has no master key of generation "+
		"%d; run 'cryptoserve cluster master-key' to see the cause and how to fix it", generation), ErrNoGeneration)
}

// hasExpectedKCV reports whether kcv equals the check value that the cluster recorded for the master key of the given
// generation. It returns true if no value is recorded.
func (t *Token) hasExpectedKCV(generation uint32, kcv []byte) bool {
	if t.cfg.CheckValue == nil {
		return true
	}
	want := t.cfg.CheckValue(generation)
	return len(want) == 0 || bytes.Equal(want, kcv)
}

// Generation returns the number of the master key generation that protects a tenant's new keys. An empty tenant selects
// the cluster-wide generation.
func (t *Token) Generation(tenant string) uint32 {
	if t.cfg.Generation == nil {
		return 1
	}
	return max(1, t.cfg.Generation(tenant))
}

// Generations returns the check values of the loaded master and wrapping keys, indexed by generation number.
func (t *Token) Generations() map[uint32]KCVs {
	keys := t.keys.Load()
	if keys == nil {
		return nil
	}
	list := maps.Clone(keys.identity.later)
	if list == nil {
		list = map[uint32]KCVs{}
	}
	list[1] = keys.identity.kcvs()
	return list
}

// Held returns the numbers of the master key generations that are loaded and usable, newest first.
func (t *Token) Held() []uint32 {
	loaded := t.Generations()
	maps.DeleteFunc(loaded, func(generation uint32, kcvs KCVs) bool { return !t.hasExpectedKCV(generation, kcvs.Master) })
	return slices.SortedFunc(maps.Keys(loaded), func(a, b uint32) int { return cmp.Compare(b, a) })
}

// Unexportable returns, in ascending order, the loaded generations whose master key the vendor utility cannot back up.
// It is empty unless the profile sets exportable. It does not call the HSM.
func (t *Token) Unexportable() (generations []uint32) {
	loaded := t.keys.Load()
	if loaded == nil {
		return nil
	}
	if loaded.unexportable {
		generations = append(generations, 1)
	}
	for generation, g := range loaded.later {
		if g.unexportable {
			generations = append(generations, generation)
		}
	}
	slices.Sort(generations)
	return generations
}

// wrapKey wraps an HSM key object under the wrapping key of the tenant's active key generation. For generation 2 and
// later, the result starts with a marker that identifies the generation.
func (t *Token) wrapKey(op string, s *session, held *keySet, tenant string, k *keyKind, made pkcs11.ObjectHandle) ([]byte, error) {
	generation := t.Generation(tenant)
	of, err := t.generation(op, held, generation)
	if err != nil {
		return nil, err
	}
	blob, err := t.module.WrapKey(s.handle, keyWrap(), k.wrappingKey(of), made)
	if err != nil {
		return nil, err
	}
	return append(keys.Mark(generation), blob...), nil
}

// unwrapKind unwraps blob, the output of wrapKey, into an HSM session object of kind k.
func (t *Token) unwrapKind(op string, s *session, held *keySet, k *keyKind, blob []byte) (pkcs11.ObjectHandle, error) {
	generation, blob := keys.WrappedUnder(blob)
	of, err := t.generation(op, held, generation)
	if err != nil {
		return 0, err
	}
	return t.forExistingKeys().UnwrapKey(s.handle, keyWrap(), k.wrappingKey(of), blob, k.unwrapTemplate())
}

// unloadGeneration removes a generation's master and wrapping keys from the set of loaded keys. Otherwise the next
// reconnection would find them missing and conclude that the HSM's keys had been replaced.
func (t *Token) unloadGeneration(generation uint32) {
	for {
		before := t.keys.Load()
		if before == nil || before.identity.later[generation].Master == nil {
			return
		}
		next, id := *before, *before.identity
		next.later, id.later = maps.Clone(before.later), maps.Clone(id.later)
		delete(next.later, generation)
		delete(id.later, generation)
		next.identity = &id
		if t.keys.CompareAndSwap(before, &next) {
			return
		}
	}
}

// findGeneration finds and verifies the master and wrapping keys of one generation.
func (t *Token) findGeneration(s *session, generation uint32) (*masterKeys, KCVs, error) {
	var keys masterKeys
	rows := t.generationSpecs(generation)
	for i := range rows {
		h, err := t.find(s, &rows[i])
		if err != nil {
			return nil, KCVs{}, err
		}
		switch rows[i].label {
		case LabelOf(LabelMaster, generation):
			keys.master = h
		case LabelOf(LabelWrapPrivate, generation):
			keys.wrapPrivate = h
		case LabelOf(LabelWrapSecret, generation):
			keys.wrapSecret = h
		}
	}
	if t.module.profile.Exportable {
		extractable, err := readAttribute(t.module, s, keys.master, pkcs11.CKA_EXTRACTABLE)
		if err != nil {
			return nil, KCVs{}, err
		}
		keys.unexportable = attributeEquals(attribute{want: false}, extractable)
	}
	kcvs, err := t.verifyGeneration(s, &keys, generation)
	return &keys, kcvs, err
}

// MakeGeneration generates the master and wrapping keys of generation 2 or later and returns their check values. It
// must not be called for a generation that may already protect data.
//
// If a vendor utility or an interrupted call already created the keys, MakeGeneration uses them, unless they belong to
// another cluster. It replaces incomplete or invalid keys only if this cluster created them. It reconnects to the HSM,
// and other operations wait meanwhile.
func (t *Token) MakeGeneration(ctx context.Context, generation uint32) (KCVs, error) {
	const op = "hsm.MakeGeneration"
	return t.addGeneration(ctx, op, generation, nil, func(s *session) error {
		rows := t.generationSpecs(generation)
		for i := range rows {
			if _, err := t.generate(s, &rows[i]); err != nil {
				return operatorError(op, "the HSM failed to generate "+rows[i].label, err)
			}
		}
		return nil
	})
}

// CanMakeGeneration is a dry run of MakeGeneration. It returns an error if the module's profile or existing HSM objects
// would prevent generating the keys.
func (t *Token) CanMakeGeneration(ctx context.Context, generation uint32) error {
	const op = "hsm.MakeGeneration"
	if t.cfg.ReadOnly {
		return ErrReadOnly
	}
	return t.doSearch(ctx, op, func(s *session) error {
		if err := t.rejectForeign(op, s, labels(t.generationSpecs(generation))...); err != nil {
			return err
		}
		if _, _, err := t.findGeneration(s, generation); err == nil {
			return nil
		}
		_, err := t.labelsToCreate(op, s, generation, true)
		return err
	})
}

// labelsToCreate returns the labels of the keys that must be created for a key generation that is not yet usable. They
// are in the order in which leftovers of an earlier attempt should be deleted, with the master key last. It fails if
// one of the labels belongs to an object that this cluster did not create.
//
// The "generating" argument is true if the keys will be generated in this HSM, and false if they will be transferred
// from another HSM.
func (t *Token) labelsToCreate(op string, s *session, generation uint32, generating bool) (list []string, err error) {
	rows := t.generationSpecs(generation)
	if err := t.rejectForeign(op, s, labels(rows)...); err != nil {
		return nil, err
	}
	for i := range rows {
		label := rows[i].label
		creator, err := t.creatorOf(s, label)
		vendor := generating && !t.module.profile.CanGenerate(label)
		switch {
		case err != nil:
			return nil, err
		case vendor && creator == keys.NoObjects:
			return nil, vendorKeyError(t.module.profile, label)
		case vendor:
			_, err = t.find(s, &rows[i])
		case creator == keys.UnknownCreator:
			_, _, err = t.findGeneration(s, generation)
			err = cmp.Or(err, error(fault.New(fault.Conflict, op, "the key was created concurrently; retry")))
		default:
			list = append(list, label)
		}
		if class := classOf(err); class != classNone && class != classRequest {
			return nil, err
		}
		if err != nil {
			problem := operatorError(op, "the existing "+label+" cannot be used and was left untouched", err)
			return nil, fault.Wrap(fault.Conflict, op, problem.Detail+". Correct or delete the keys of this generation "+
				"with the vendor utility", explainedError{errors.Join(ErrNotOwner, err)})
		}
	}
	slices.Reverse(list)
	return list, nil
}

// addGeneration adds a generation of master and wrapping keys. Unless the keys already exist, it calls the given
// function to create them. It then reads them back from the HSM's persistent storage and loads them. On failure, the
// new keys are deleted.
//
// The "want" argument holds the expected check values, or is nil to accept any keys.
func (t *Token) addGeneration(ctx context.Context, op string, generation uint32, want *KCVs, make func(*session) error) (kcvs KCVs, err error) {
	if generation < 2 {
		return KCVs{}, fault.New(fault.Malformed, op, "generation 1 can be created only by Provision or ReceiveKeys")
	}
	if err := t.lockKeygen(ctx, op); err != nil {
		return KCVs{}, err
	}
	defer t.unlockKeygen()
	err = t.doExclusive(ctx, op, func(all []*session) (err error) {
		if _, err := t.loadedKeys(op); err != nil {
			return err
		}
		t.known.add(generation)
		if err := t.load(all[0]); err != nil { // a node that shares the HSM may have created the keys
			return err
		}
		if there, ok := t.Generations()[generation]; ok {
			kcvs = there
			if want == nil { // no check value proves that the keys are ours
				err = t.rejectForeign(op, all[0], labels(t.generationSpecs(generation))...)
			}
			return errors.Join(err, checkKCVs(op, generation, want, there), t.syncFiles(op))
		}
		created, err := t.labelsToCreate(op, all[0], generation, want == nil)
		if err != nil {
			return err
		}
		if err := t.deleteLabels(op, all[0], created...); err != nil { // remove leftovers of an interrupted attempt
			return err
		}
		if err := t.fillGeneration(op, all[0], generation, want, make); err != nil {
			return errors.Join(err, t.deleteLabels(op, all[0], created...))
		}
		t.known.add(generation) // the load above found it absent
		// Reconnect so that the keys are read from persistent storage, as in Provision.
		if err := t.reconnect(all); err != nil {
			return err
		}
		if err := t.load(all[0]); err != nil {
			return errors.Join(err, t.detach()) // recovery reloads the previous keys
		}
		there, ok := t.Generations()[generation]
		if !ok {
			return errors.Join(fault.New(fault.HSMUnavailable, op, "the HSM did not persist the new keys; check "+
				"its free storage and retry"),
				t.deleteLabels(op, all[0], created...))
		}
		kcvs = there
		return t.syncFiles(op)
	})
	if err != nil {
		return KCVs{}, err
	}
	return kcvs, nil
}

// fillGeneration calls the given function to create the keys in the HSM, and then verifies the keys.
func (t *Token) fillGeneration(op string, s *session, generation uint32, want *KCVs, make func(*session) error) error {
	if err := make(s); err != nil {
		return err
	}
	_, made, err := t.findGeneration(s, generation)
	if err != nil {
		return err
	}
	return checkKCVs(op, generation, want, made)
}

// kcvs returns the check values of the master and wrapping keys of a loaded generation.
func (k *keySet) kcvs(generation uint32) KCVs {
	if generation <= 1 {
		return k.identity.kcvs()
	}
	return k.identity.later[generation]
}

// checkKCVs returns an error if the actual key check values differ from the expected ones. If the expected values are
// nil, any values are accepted.
func checkKCVs(op string, generation uint32, want *KCVs, got KCVs) error {
	if want == nil {
		return nil
	}
	label, differs := want.differs(got)
	if !differs {
		return nil
	}
	return fault.Wrap(fault.Conflict, op, "key "+LabelOf(label, generation)+" in the HSM cannot be used because "+
		"its check value differs from the cluster's; "+
		"delete this generation's master and wrapping keys with the vendor utility so that they are transferred again", ErrOtherMaster)
}

// replaced compares two key identities and returns the label of a master or wrapping key whose check value differs. It
// considers only generation 2 and later. It ignores a generation that is missing from either identity, because the
// remaining generations still work and another node may be able to supply the missing keys.
func (id *keyIdentity) replaced(other *keyIdentity) (label string, replaced bool) {
	for generation, now := range other.later {
		before, known := id.later[generation]
		if key, differs := before.differs(now); known && differs {
			return LabelOf(key, generation), true
		}
	}
	return "", false
}

// LabelReceive is the label of the RSA key pair for receiving keys from another HSM. It is used to unwrap the master
// and wrapping keys of generation 2 or later.
const LabelReceive = "cs-receive"

// receiveSpec describes the cs-receive key pair. It has the same attributes as the cs-join key pair. Unlike cs-join,
// its presence does not prevent the use of the cluster keys in the HSM.
func (t *Token) receiveSpec() *keySpec {
	sp := joinSpec
	sp.label = LabelReceive
	if !t.module.profile.SupportsTransfer() {
		sp.private.unwrap = nil // the template requires CKA_WRAP_WITH_TRUSTED
		// NSS does not store CKA_MODULUS_BITS. PrepareEscrow checks the modulus itself.
		sp.public = publicKey(pkcs11.CKK_RSA, nil)
	}
	return &sp
}

// PrepareGeneration generates the cs-receive key pair, under which another HSM can wrap the master and wrapping keys of
// generation 2 or later for this HSM. It replaces any such pair left by an earlier attempt. The loaded keys remain
// usable.
func (t *Token) PrepareGeneration(ctx context.Context) (JoinKeys, error) {
	const op = "hsm.PrepareGeneration"
	if err := t.checkTransferSupported(op); err != nil {
		return JoinKeys{}, err
	}
	if err := t.checkSupported(op, importPairKind); err != nil {
		return JoinKeys{}, err
	}
	return t.prepareReceive(ctx, op, t.verifyJoinKeys)
}

// prepareReceive replaces the cs-receive key pair, and calls verify to test it and read the public keys.
func (t *Token) prepareReceive(ctx context.Context, op string, verify func(*session, *keySpec) (JoinKeys, error)) (JoinKeys, error) {
	if err := t.lockKeygen(ctx, op); err != nil {
		return JoinKeys{}, err
	}
	defer t.unlockKeygen()
	var keys JoinKeys
	err := t.do(ctx, op, func(s *session) (err error) {
		if err := t.deleteLabels(op, s, LabelReceive); err != nil {
			return err
		}
		defer func() {
			if err != nil {
				err = errors.Join(err, t.deleteLabels(op, s, LabelReceive))
			}
		}()
		sized := t.receiveSpec()
		sized.public = joinSpec.public
		if _, err := t.generate(s, sized); err != nil {
			return fmt.Errorf("generate %s: %w", LabelReceive, err)
		}
		keys, err = verify(s, t.receiveSpec())
		return err
	})
	if err != nil {
		return JoinKeys{}, err
	}
	return keys, nil
}

// ReceiveGeneration unwraps and loads the master and wrapping keys of generation 2 or later. transfer is the output of
// TransferGeneration on another node, for the key pair that PrepareGeneration created here. ReceiveGeneration is
// idempotent. It returns fault.Malformed if the keys are not wrapped for this HSM.
func (t *Token) ReceiveGeneration(ctx context.Context, generation uint32, transfer Transfer) error {
	const op = "hsm.ReceiveGeneration"
	_, err := t.addGeneration(ctx, op, generation, &transfer.KeyCheckValues, func(s *session) error {
		return t.unwrapKeys(op, s, &transfer, t.receiveSpec(), t.generationSpecs(generation))
	})
	if err != nil {
		return err
	}
	return t.do(ctx, op, func(s *session) error { return t.deleteLabels(op, s, LabelReceive) })
}
