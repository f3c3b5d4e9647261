package hsm

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/p11"
)

// keySet holds the handles of the loaded keys. They are valid until the next C_Finalize.
type keySet struct {
	masterKeys                        // generation 1
	later      map[uint32]*masterKeys // generation 2 and later
	node       pkcs11.ObjectHandle    // private key
	identity   *keyIdentity
}

// keyIdentity holds the check values and the node public key of the loaded keys. After a reconnection, they show
// whether the HSM still holds the same keys.
type keyIdentity struct {
	master      []byte // key check values, 8 bytes each
	wrapPrivate []byte
	wrapSecret  []byte
	node        *ecdsa.PublicKey
	later       map[uint32]KCVs // generation 2 and later
}

func (id *keyIdentity) differs(other *keyIdentity, nodeLabel string) (label string, differs bool) {
	switch {
	case !bytes.Equal(id.master, other.master):
		return LabelMaster, true
	case !bytes.Equal(id.wrapPrivate, other.wrapPrivate):
		return LabelWrapPrivate, true
	case !bytes.Equal(id.wrapSecret, other.wrapSecret):
		return LabelWrapSecret, true
	case !id.node.Equal(other.node):
		return nodeLabel, true
	default:
		return id.replaced(other)
	}
}

// MasterKCV returns the master key's check value, the first 8 bytes of HMAC-SHA256(master, "cryptoserve/kcv"). The
// value is not secret. It is nil before Provision or Load.
func (t *Token) MasterKCV() []byte {
	keys := t.keys.Load()
	if keys == nil {
		return nil
	}
	return bytes.Clone(keys.identity.master)
}

// KCVs holds the 8-byte key check values of the keys that all nodes share. They are not secret.
type KCVs struct {
	Master      []byte // HMAC-SHA256(key, "cryptoserve/kcv")
	WrapPrivate []byte // SHA-256(KWP(key, 32 zero bytes)); zeros in a derive-only HSM
	WrapSecret  []byte // computed like WrapPrivate
}

// KeyCheckValues returns the check values of the loaded keys. They are empty before Provision, Load, ReceiveKeys or
// AdoptKeys.
func (t *Token) KeyCheckValues() KCVs {
	keys := t.keys.Load()
	if keys == nil {
		return KCVs{}
	}
	return keys.identity.kcvs()
}

func (id *keyIdentity) kcvs() KCVs {
	return KCVs{bytes.Clone(id.master), bytes.Clone(id.wrapPrivate), bytes.Clone(id.wrapSecret)}
}

// differs returns the label of the first key whose check value is missing or different.
func (k KCVs) differs(other KCVs) (label string, differs bool) {
	for _, pair := range []struct {
		label   string
		one, to []byte
	}{
		{LabelMaster, k.Master, other.Master},
		{LabelWrapPrivate, k.WrapPrivate, other.WrapPrivate},
		{LabelWrapSecret, k.WrapSecret, other.WrapSecret},
	} {
		if len(pair.one) != kcvBytes || !bytes.Equal(pair.one, pair.to) {
			return pair.label, true
		}
	}
	return "", false
}

// Provisioned reports whether the HSM holds the appliance's keys. It returns false during an incomplete join. If only
// some of the keys exist, it returns an error that names the missing ones, so that the caller does not mix newly
// generated keys with the existing ones.
func (t *Token) Provisioned(ctx context.Context) (bool, error) {
	const op = "hsm.Provisioned"
	var present, missing []string
	var joining bool
	err := t.do(ctx, op, func(s *session) (err error) {
		present, missing, joining, err = t.inventory(s)
		return err
	})
	switch {
	case err != nil:
		return false, err
	case joining, len(present) == 0, slices.Equal(present, []string{t.cfg.NodeLabel}):
		return false, nil
	case len(missing) > 0 && !slices.ContainsFunc(present, t.module.profile.CanGenerate): // only keys created with the vendor utility exist
		return false, nil
	case slices.Equal(missing, []string{t.cfg.NodeLabel}):
		return false, fault.Wrap(fault.Conflict, op, "the HSM holds cluster keys but no node key "+t.cfg.NodeLabel+"; check the node key label, "+
			"or join a new node with --method shared or --method preloaded", ErrNotProvisioned)
	case len(missing) > 0:
		return false, fault.Wrap(fault.Conflict, op, "the HSM lacks "+strings.Join(missing, ", ")+" but holds "+
			strings.Join(present, ", ")+"; restore the HSM, or delete the remaining keys if they never protected "+
			"any data", ErrNotProvisioned)
	default:
		return true, nil
	}
}

// inventory reports which of the appliance's key labels exist in the HSM and which are missing. joining is true if the
// HSM holds the cs-join key pair, which marks an incomplete join.
func (t *Token) inventory(s *session) (present, missing []string, joining bool, err error) {
	for _, label := range append(labels(t.specs), LabelJoin) {
		found, err := t.findLabel(s, label)
		if err != nil {
			return nil, nil, false, err
		}
		switch {
		case label == LabelJoin:
			joining = len(found) > 0
		case len(found) > 0:
			present = append(present, label)
		default:
			missing = append(missing, label)
		}
	}
	return present, missing, joining, nil
}

// findLabel returns the objects with a label. It confirms an empty result with C_GetTokenInfo, because SoftHSM2 returns
// CKR_OK and no objects when its token is missing.
func (t *Token) findLabel(s *session, label string) ([]pkcs11.ObjectHandle, error) {
	found, err := findLabel(t.module, s, label)
	if err == nil && len(found) == 0 {
		_, err = t.module.GetTokenInfo(t.slot)
	}
	return found, err
}

func findLabel(m p11.Module, s *session, label string) ([]pkcs11.ObjectHandle, error) {
	return m.Find(s.handle, []*pkcs11.Attribute{pkcs11.NewAttribute(pkcs11.CKA_LABEL, label)})
}

// Load finds the keys by label and verifies their attributes and key check values. It then tests the keys and makes
// them the Token's active keys.
//
// It returns fault.Conflict if an object is duplicated or has a wrong attribute. If the keys differ from those loaded
// before, it returns fault.Conflict wrapping ErrOtherMaster. If a key is missing, it returns fault.Unavailable wrapping
// ErrNotProvisioned.
func (t *Token) Load(ctx context.Context) error {
	return Explain(t.doSearch(ctx, "hsm.Load", t.load))
}

func (t *Token) load(s *session) error {
	const op = "hsm.Load"
	joining, err := t.findLabel(s, LabelJoin)
	if err != nil {
		return err
	}
	if len(joining) > 0 {
		return fault.Wrap(fault.Unavailable, op, "the HSM holds the key pair "+LabelJoin+" from an incomplete join, so the "+
			"cluster keys in the HSM cannot be used; "+
			"join again", ErrNotProvisioned)
	}
	keys, err := t.findKeys(s)
	if err != nil {
		return err
	}
	if before := t.keys.Load(); before != nil {
		if label, differs := before.identity.differs(keys.identity, t.cfg.NodeLabel); differs {
			return fault.Wrap(fault.Conflict, op, "key "+label+" in the HSM changed since it "+
				"was loaded; reconnect the original HSM, "+
				"or restart the node to use the current HSM", ErrOtherMaster)
		}
	}
	t.keys.Store(keys)
	return nil
}

// findKeys finds and verifies the node key and every generation of the master and wrapping keys.
func (t *Token) findKeys(s *session) (*keySet, error) {
	keys, err := t.findSharedKeys(s)
	if err != nil {
		return nil, err
	}
	if keys.later, keys.identity.later, err = t.findLaterGenerations(s); err != nil {
		return nil, err
	}
	keys.node, keys.identity.node, err = t.findNode(s, t.nodeSpec())
	return keys, err
}

// findSharedKeys finds and verifies the master and wrapping keys of generation 1.
func (t *Token) findSharedKeys(s *session) (*keySet, error) {
	first, kcvs, err := t.findGeneration(s, 1)
	if err != nil {
		return nil, err
	}
	return &keySet{masterKeys: *first, identity: &keyIdentity{master: kcvs.Master, wrapPrivate: kcvs.WrapPrivate, wrapSecret: kcvs.WrapSecret}}, nil
}

// findNode finds and verifies the node key pair, and returns the private key's handle and the public key.
func (t *Token) findNode(s *session, sp *keySpec) (pkcs11.ObjectHandle, *ecdsa.PublicKey, error) {
	private, err := t.find(s, sp)
	if err != nil {
		return 0, nil, err
	}
	public, err := t.module.Find(s.handle, []*pkcs11.Attribute{
		pkcs11.NewAttribute(pkcs11.CKA_LABEL, sp.label), pkcs11.NewAttribute(pkcs11.CKA_CLASS, pkcs11.CKO_PUBLIC_KEY)})
	if err != nil {
		return 0, nil, err
	}
	if len(public) != 1 { // t.find saw exactly one public key a moment ago
		return 0, nil, pkcs11.Error(pkcs11.CKR_OBJECT_HANDLE_INVALID)
	}
	point, err := readAttribute(t.module, s, public[0], pkcs11.CKA_EC_POINT)
	if err != nil {
		return 0, nil, err
	}
	pub, err := p256.parsePoint(point)
	if err != nil {
		return 0, nil, fmt.Errorf("read %s: %w", sp.label, err)
	}
	digest := sha256.Sum256([]byte("cryptoserve/kcv"))
	if _, err := t.signNode(s, private, pub, digest[:]); err != nil {
		return 0, nil, fmt.Errorf("verify %s: %w", sp.label, err)
	}
	return private, pub, nil
}

// find looks up the HSM objects with the label in sp, verifies their number and attributes, and returns the handle of
// the secret or private key.
func (t *Token) find(s *session, sp *keySpec) (pkcs11.ObjectHandle, error) {
	const op = "hsm.Load"
	found, err := t.findLabel(s, sp.label)
	if err != nil {
		return 0, err
	}
	want := map[uint]*object{sp.private.class: &sp.private}
	if sp.public != nil {
		want[sp.public.class] = sp.public
	}
	if len(found) == 0 {
		return 0, fault.Wrap(fault.Unavailable, op, "the HSM has no key "+sp.label, absentError{sp.label})
	}
	if len(found) != len(want) {
		return 0, fault.New(fault.Conflict, op, fmt.Sprintf(
			"the HSM has %d objects labeled %s, expected %d; none is used because the correct one cannot be "+
				"identified",
			len(found), sp.label, len(want)))
	}
	if sp.public == nil {
		return found[0], sp.private.check(t.module, s, found[0], sp.label)
	}
	var handle pkcs11.ObjectHandle
	for _, h := range found {
		class, err := readAttribute(t.module, s, h, pkcs11.CKA_CLASS)
		if err != nil {
			return 0, err
		}
		for c, o := range want {
			if !attributeEquals(attribute{want: c}, class) {
				continue
			}
			if err := o.check(t.module, s, h, sp.label); err != nil {
				return 0, err
			}
			if c == sp.private.class {
				handle = h
			}
			delete(want, c)
			break
		}
	}
	if len(want) > 0 {
		return 0, fault.New(fault.Conflict, op, "an HSM object labeled "+sp.label+" has the wrong CKA_CLASS")
	}
	return handle, nil
}

// verifyGeneration performs a test operation with a generation's master key and with both of its wrapping keys, and
// returns their check values. The test confirms that the objects contain key material, since a full disk can leave them
// empty. It also confirms that the HSM enforces the restrictions that it reports.
func (t *Token) verifyGeneration(s *session, keys *masterKeys, generation uint32) (kcvs KCVs, err error) {
	if kcvs.Master, err = t.hmacKCV(s, keys.master); err != nil {
		return kcvs, fmt.Errorf("verify %s: %w", LabelOf(LabelMaster, generation), err)
	}
	if !t.module.profile.Wraps() {
		kcvs.WrapPrivate, kcvs.WrapSecret = absentKeyKCV, absentKeyKCV
		return kcvs, nil
	}
	if kcvs.WrapPrivate, err = t.verifyWrappingKey(s, keys.wrapPrivate, pkcs11.CKO_PRIVATE_KEY); err != nil {
		return kcvs, fmt.Errorf("verify %s: %w", LabelOf(LabelWrapPrivate, generation), err)
	}
	if kcvs.WrapSecret, err = t.verifyWrappingKey(s, keys.wrapSecret, pkcs11.CKO_SECRET_KEY); err != nil {
		return kcvs, fmt.Errorf("verify %s: %w", LabelOf(LabelWrapSecret, generation), err)
	}
	return kcvs, nil
}

// kcvBytes is the length of a key check value.
const kcvBytes = 8

// absentKeyKCV is the check value reported for the wrapping keys of a derive-only HSM, which has no such keys. It
// ensures that a node without wrapping keys never has the same check values as a node with them.
var absentKeyKCV = make([]byte, kcvBytes)

// hmacKCV computes the check value of an HMAC key.
func (t *Token) hmacKCV(s *session, key pkcs11.ObjectHandle) ([]byte, error) {
	mac, err := t.hmac(s, key, []byte(checkInput))
	if err != nil {
		return nil, err
	}
	if len(mac) != sha256.Size {
		return nil, fmt.Errorf("the HSM returned an HMAC-SHA256 value with an unexpected length of %d bytes", len(mac))
	}
	return mac[:kcvBytes], nil
}

// hmac calls C_SignInit and C_Sign with CKM_SHA256_HMAC.
func (t *Token) hmac(s *session, key pkcs11.ObjectHandle, message []byte) ([]byte, error) {
	return t.module.Sign(s.handle, p11.Mechanism{Type: pkcs11.CKM_SHA256_HMAC}, key, message)
}

// keyWrap returns the AES-KWP mechanism. profiledModule translates it to the module's mechanism number.
func keyWrap() p11.Mechanism { return p11.Mechanism{Type: keyWrapKWP} }

// verifyWrappingKey verifies that the HSM enforces the CKA_UNWRAP_TEMPLATE of a wrapping key, and returns the wrapping
// key's check value. It wraps a temporary secret key and expects the HSM to reject unwrapping it as an extractable,
// readable or persistent key. If class is CKO_PRIVATE_KEY, the wrapping key is only for private keys, so the HSM must
// reject the secret key under any template.
func (t *Token) verifyWrappingKey(s *session, key pkcs11.ObjectHandle, class uint) (kcv []byte, err error) {
	made, err := t.forExistingKeys().GenerateKey(s.handle, p11.Mechanism{Type: pkcs11.CKM_GENERIC_SECRET_KEY_GEN},
		append(secretTemplate(false, true, true), pkcs11.NewAttribute(pkcs11.CKA_VALUE_LEN, keyBytes)))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, t.destroy(s, made)) }()
	wrapped, err := t.module.WrapKey(s.handle, keyWrap(), key, made)
	if err != nil {
		return nil, err
	}
	good := secretTemplate(false, true, false)
	if class == pkcs11.CKO_SECRET_KEY {
		if err := t.verifyUnwrapped(s, key, wrapped, made, good); err != nil {
			return nil, err
		}
	} else if err := t.verifyUnwrapRejected(s, key, keyWrap(), wrapped, "a key of another class", good); err != nil {
		return nil, err
	}
	for name, template := range map[string][]*pkcs11.Attribute{
		"an extractable key": secretTemplate(false, true, true),
		"a readable key":     secretTemplate(false, false, false),
		"a persistent key":   secretTemplate(true, true, false),
	} {
		if err := t.verifyUnwrapRejected(s, key, keyWrap(), wrapped, name, template); err != nil {
			return nil, err
		}
	}
	return t.wrappingKCV(s, key)
}

// verifyUnwrapped unwraps a key and checks that it computes the same HMAC as the original.
func (t *Token) verifyUnwrapped(s *session, key pkcs11.ObjectHandle, wrapped []byte, made pkcs11.ObjectHandle,
	template []*pkcs11.Attribute) (err error) {
	h, err := t.forExistingKeys().forTestKeys().UnwrapKey(s.handle, keyWrap(), key, wrapped, template)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, t.destroy(s, h)) }()
	return t.verifyMAC(s, keyKindsByName[algs.HMACSHA256], made, h)
}

// wrappingKCV returns the check value of a wrapping key: the first 8 bytes of SHA-256(KWP(key, 32 zero bytes)). A
// conventional check value, computed by encrypting or MACing zeros, is not possible because the key can only wrap and
// unwrap.
func (t *Token) wrappingKCV(s *session, key pkcs11.ObjectHandle) (kcv []byte, err error) {
	zeros, err := t.module.unchecked().CreateObject(s.handle, append(secretTemplate(false, true, true),
		pkcs11.NewAttribute(pkcs11.CKA_VALUE, make([]byte, keyBytes))))
	if classOf(err) == classRequest { // HSMs in FIPS mode reject plaintext secret keys
		zeros, err = t.unwrapZeros(s, err)
	}
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, t.destroy(s, zeros)) }()
	wrapped, err := t.module.WrapKey(s.handle, keyWrap(), key, zeros)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(wrapped)
	return sum[:kcvBytes], nil
}

// kcvPairKind describes the temporary key pair used by unwrapZeros.
var kcvPairKind = rsaKind("check value key pair", 2048, pkcs11.CKM_RSA_PKCS_OAEP, pkcs11.CKA_UNWRAP)

// unwrapZeros imports a key of 32 zero bytes through a temporary RSA-OAEP key pair. It is the fallback for HSMs that
// reject plaintext keys in C_CreateObject. The "refused" parameter is the C_CreateObject error, which is included in
// the result if the fallback also fails.
func (t *Token) unwrapZeros(s *session, refused error) (zeros pkcs11.ObjectHandle, err error) {
	private, public, err := t.generateSessionKey(s, kcvPairKind)
	if err != nil {
		return 0, errors.Join(refused, err)
	}
	defer func() { err = errors.Join(err, t.destroy(s, private), t.destroy(s, public)) }()
	pub, err := t.readRSA(s, kcvPairKind, public)
	if err != nil {
		return 0, err
	}
	for _, o := range importOAEP {
		wrapped, err := o.wrapTestKey(pub, make([]byte, keyBytes))
		if err != nil {
			return 0, err
		}
		zeros, err = t.module.unchecked().UnwrapKey(s.handle, o.mechanism(nil), private, wrapped, secretTemplate(false, true, true))
		if err == nil || classOf(err) != classRequest {
			return zeros, err
		}
		refused = errors.Join(refused, err)
	}
	return 0, refused
}

// verifyUnwrapRejected fails unless the HSM rejects the unwrap as an invalid request.
func (t *Token) verifyUnwrapRejected(s *session, key pkcs11.ObjectHandle, mechanism p11.Mechanism, wrapped []byte, what string,
	template []*pkcs11.Attribute) error {
	h, err := t.module.unchecked().UnwrapKey(s.handle, mechanism, key, wrapped, template)
	if err == nil {
		return errors.Join(fault.New(fault.Conflict, "hsm.Load", "the HSM does not enforce CKA_UNWRAP_TEMPLATE: it unwrapped "+what+
			"; this PKCS#11 module cannot protect wrapped keys, so a new cluster needs 'keys: derive-only' in its "+
			"profile"), t.module.DestroyObject(s.handle, h))
	}
	if classOf(err) != classRequest && !errors.Is(err, ErrReadOnly) {
		return err
	}
	return nil
}

// secretTemplate returns the template of an HMAC key.
func secretTemplate(token, sensitive, extractable bool) []*pkcs11.Attribute {
	return append([]*pkcs11.Attribute{
		pkcs11.NewAttribute(pkcs11.CKA_CLASS, pkcs11.CKO_SECRET_KEY),
		pkcs11.NewAttribute(pkcs11.CKA_KEY_TYPE, pkcs11.CKK_GENERIC_SECRET),
		pkcs11.NewAttribute(pkcs11.CKA_TOKEN, token),
		pkcs11.NewAttribute(pkcs11.CKA_PRIVATE, true),
		pkcs11.NewAttribute(pkcs11.CKA_SENSITIVE, sensitive),
		pkcs11.NewAttribute(pkcs11.CKA_EXTRACTABLE, extractable),
	}, encodeAttributes(usages(secretUsages, pkcs11.CKA_SIGN))...)
}
