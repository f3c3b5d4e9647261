package hsm

import (
	"context"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
)

// LabelJoin is the label of the key pair that unwraps the cluster keys when a node joins. While this key pair exists,
// the join counts as incomplete and any cluster keys in the HSM are not used.
const LabelJoin = "cs-join"

// joinSpec describes the cs-join key pair. All usage attributes of the public key are false, because this HSM only
// exports it and never computes with it.
var joinSpec = keySpec{
	label:     LabelJoin,
	mechanism: pkcs11.CKM_RSA_PKCS_KEY_PAIR_GEN,
	private:   privateKey(pkcs11.CKK_RSA, pkcs11.CKM_RSA_PKCS_OAEP, receivedKeyAttributes(), pkcs11.CKA_UNWRAP),
	public: publicKey(pkcs11.CKK_RSA, []attribute{
		{"CKA_MODULUS_BITS", pkcs11.CKA_MODULUS_BITS, uint(joinKeyBits)},
		{"CKA_PUBLIC_EXPONENT", pkcs11.CKA_PUBLIC_EXPONENT, []byte{1, 0, 1}},
	}),
}

const joinKeyBits = 4096

// receivedKeyAttributes returns the CKA_UNWRAP_TEMPLATE of the cs-join private key. It makes the unwrapped keys
// persistent, and exportable only under a wrapping key that the security officer has marked as trusted.
func receivedKeyAttributes() []attribute {
	return []attribute{
		{"CKA_CLASS", pkcs11.CKA_CLASS, uint(pkcs11.CKO_SECRET_KEY)},
		{"CKA_TOKEN", pkcs11.CKA_TOKEN, true},
		{"CKA_PRIVATE", pkcs11.CKA_PRIVATE, true},
		{"CKA_SENSITIVE", pkcs11.CKA_SENSITIVE, true},
		{"CKA_EXTRACTABLE", pkcs11.CKA_EXTRACTABLE, true},
		{"CKA_WRAP_WITH_TRUSTED", pkcs11.CKA_WRAP_WITH_TRUSTED, true},
	}
}

// JoinKeys holds the public keys that an HSM generated to join a cluster, each as a DER SubjectPublicKeyInfo.
type JoinKeys struct {
	// Node is the P-256 key that will identify the node.
	Node []byte
	// Join is the RSA-4096 public key under which TransferKeys wraps the cluster keys. The operator who approves the
	// join verifies its SHA-256 fingerprint.
	Join []byte
	// OAEPHash is the strongest OAEP hash that the HSM can unwrap with: SHA-256 or SHA-1.
	OAEPHash algs.Name
}

// PrepareJoin prepares the HSM to receive the cluster keys. It generates a new cs-join key pair, and also a node key if
// the HSM has none. It first deletes anything left by an earlier PrepareJoin or an incomplete ReceiveKeys, except the
// node key.
//
// It returns fault.Conflict if the HSM already holds cluster keys. On failure, it deletes the objects that it created
// and can be retried.
func (t *Token) PrepareJoin(ctx context.Context) (JoinKeys, error) {
	const op = "hsm.PrepareJoin"
	var keys JoinKeys
	err := t.doExclusive(ctx, op, func(all []*session) (err error) {
		if err := t.checkTransferSupported(op); err != nil {
			return err
		}
		if err := t.checkSupported(op, importPairKind); err != nil {
			return err
		}
		keys, err = t.prepareJoin(op, all)
		return err
	})
	if err != nil {
		return JoinKeys{}, err
	}
	return keys, nil
}

// ErrNoTransfer means that the HSM can neither send nor receive the cluster keys.
var ErrNoTransfer = errors.New("the PKCS#11 module does not support key transfer")

// CanReceiveKeys fails with ErrNoTransfer if the HSM's profile does not support key transfer. It changes nothing.
func (t *Token) CanReceiveKeys() error { return t.checkTransferSupported("hsm.CanReceiveKeys") }

// checkTransferSupported fails if the HSM cannot protect the cluster keys during a transfer.
func (t *Token) checkTransferSupported(op string) error {
	p := t.module.profile
	if p.SupportsTransfer() {
		return nil
	}
	return fault.Wrap(fault.AlgorithmDisallowed, op, "this PKCS#11 module (profile "+p.Name+") does not support key "+
		"transfer between HSMs; share one HSM among all nodes and join with --method shared, or put the keys into "+
		"this HSM and join with --method preloaded. To do that, copy them with the vendor utility or, if the cluster "+
		"has custodians, run 'cryptoserved recover --config FILE BACKUP' with a recent backup", ErrNoTransfer)
}

func (t *Token) prepareJoin(op string, all []*session) (keys JoinKeys, err error) {
	s := all[0]
	if err := t.clearJoin(op, s); err != nil {
		return keys, err
	}
	if err := t.discardUnfinishedNodeKey(op, all); err != nil {
		return keys, err
	}

	made := []string{LabelJoin}
	defer func() {
		if err != nil {
			err = errors.Join(err, t.deleteLabels(op, s, made...))
		}
	}()
	node := t.nodeSpec()
	found, err := t.findLabel(s, node.label)
	if err != nil {
		return keys, err
	}
	if len(found) == 0 {
		made = append(made, node.label) // no other node knows this key yet, so it can be deleted
		if _, err := t.generate(s, node); err != nil {
			return keys, fmt.Errorf("generate %s: %w", node.label, err)
		}
	}
	if _, err := t.generate(s, &joinSpec); err != nil {
		return keys, fmt.Errorf("generate %s: %w", LabelJoin, err)
	}
	// Reconnect so that the keys are read from persistent storage, as in Provision.
	if err := t.reconnect(all); err != nil {
		return keys, err
	}
	return t.verifyJoinKeys(s, &joinSpec)
}

// verifyJoinKeys finds and tests the node key and the RSA key pair that will unwrap transferred keys (cs-join or
// cs-receive). It returns both public keys.
func (t *Token) verifyJoinKeys(s *session, receiving *keySpec) (keys JoinKeys, err error) {
	_, node, err := t.findNode(s, t.nodeSpec())
	if err != nil {
		return keys, err
	}
	h, err := t.find(s, receiving)
	if err != nil {
		return keys, err
	}
	pub, err := t.readRSA(s, importPairKind, h)
	if err != nil {
		return keys, err
	}
	if keys.OAEPHash, err = t.testJoinKey(s, receiving.label, h, pub); err != nil {
		return keys, fmt.Errorf("verify %s: %w", receiving.label, err)
	}
	return keys, marshalKeys(&keys, node, pub)
}

func marshalKeys(keys *JoinKeys, node *ecdsa.PublicKey, join *rsa.PublicKey) (err error) {
	if keys.Node, err = x509.MarshalPKIXPublicKey(node); err != nil {
		return err
	}
	keys.Join, err = x509.MarshalPKIXPublicKey(join)
	return err
}

// testJoinKey unwraps a random test key with the join key pair and returns the strongest OAEP hash that works. It also
// verifies that the HSM enforces the pair's CKA_UNWRAP_TEMPLATE. The test key gets the same label as the pair, so if
// the test is interrupted, deleting the pair also deletes the test key.
func (t *Token) testJoinKey(s *session, label string, pair pkcs11.ObjectHandle, pub *rsa.PublicKey) (hash algs.Name, err error) {
	o, wrapped, err := t.unwrapTestKey(s, pair, pub, joinTestTemplate(label, 0))
	if err != nil {
		return "", err
	}
	for what, wrong := range map[string]uint{
		"a session key":                       pkcs11.CKA_TOKEN,
		"a key with CKA_PRIVATE false":        pkcs11.CKA_PRIVATE,
		"a readable key":                      pkcs11.CKA_SENSITIVE,
		"a key without CKA_WRAP_WITH_TRUSTED": pkcs11.CKA_WRAP_WITH_TRUSTED,
		"a non-extractable key":               pkcs11.CKA_EXTRACTABLE,
	} {
		if err := t.verifyUnwrapRejected(s, pair, o.mechanism(nil), wrapped, what, joinTestTemplate(label, wrong)); err != nil {
			return "", err
		}
	}
	return o.name, nil
}

// joinTestTemplate returns a template that the cs-join key must reject. It matches that key's unwrap template, except
// that one attribute, selected by the "wrong" parameter, is negated.
func joinTestTemplate(label string, wrong uint) []*pkcs11.Attribute {
	rows := receivedKeyAttributes()
	for i := range rows {
		if value, ok := rows[i].want.(bool); ok && rows[i].typ == wrong {
			rows[i].want = !value
		}
	}
	return append(encodeAttributes(rows), append(encodeAttributes(usages(secretUsages)),
		pkcs11.NewAttribute(pkcs11.CKA_LABEL, label),
		pkcs11.NewAttribute(pkcs11.CKA_KEY_TYPE, pkcs11.CKK_GENERIC_SECRET))...)
}

// SignAsNode signs a SHA-256 digest with the node key and returns an ASN.1 DER signature. It works before the cluster
// keys are loaded. If there is no node key, it returns fault.Unavailable wrapping ErrNotProvisioned.
func (t *Token) SignAsNode(ctx context.Context, digest [sha256.Size]byte) (signature []byte, err error) {
	const op = "hsm.SignAsNode"
	err = t.do(ctx, op, func(s *session) error {
		private, public, err := t.findNode(s, t.nodeSpec())
		if err != nil {
			return err
		}
		signature, err = t.signNode(s, private, public, digest[:])
		return err
	})
	return signature, err
}

// nodeSpec returns the spec of this node's key.
func (t *Token) nodeSpec() *keySpec {
	for i := range t.specs {
		if t.specs[i].label == t.cfg.NodeLabel {
			return &t.specs[i]
		}
	}
	panic("key table has no node key")
}

// sharedLabels returns the labels of the keys that all nodes of a cluster share.
func sharedLabels() []string { return []string{LabelMaster, LabelWrapPrivate, LabelWrapSecret} }

// clearJoin cleans up after an incomplete join. It deletes the received cluster keys first and the cs-join key pair
// last, because the presence of cs-join is what marks the join as incomplete. If there is no cs-join, it never deletes
// cluster keys.
func (t *Token) clearJoin(op string, s *session) error {
	present, _, joining, err := t.inventory(s)
	if err != nil {
		return err
	}
	if joining {
		if err := t.deleteReceived(op, s); err != nil {
			return err
		}
		return t.deleteLabels(op, s, LabelJoin)
	}
	present = slices.DeleteFunc(present, func(label string) bool { return label == t.cfg.NodeLabel })
	if len(present) > 0 {
		return fault.New(fault.Conflict, op, "the HSM already holds "+strings.Join(present, ", ")+
			" and belongs to a cluster; use an empty PKCS#11 token, or, if these are the keys of the cluster you "+
			"are joining, join with "+
			"--method shared or --method preloaded")
	}
	return nil
}

// deleteReceived deletes the cluster keys of an incomplete join. It fails without deleting anything if one of them was
// generated in this HSM.
func (t *Token) deleteReceived(op string, s *session) error {
	if err := t.rejectForeign(op, s, append(sharedLabels(), LabelJoin)...); err != nil {
		return err
	}
	pair, err := t.creatorOf(s, LabelJoin)
	if err != nil {
		return err
	}
	received, err := t.creatorOf(s, sharedLabels()...)
	if err != nil {
		return err
	}
	if pair == keys.ThisCluster && received == keys.UnknownCreator { // keys received by this join would carry our cluster ID
		return fault.Wrap(fault.Conflict, op, "the HSM holds cluster keys that were not transferred by this join; "+
			"nothing was deleted. To use those keys, delete the key pair "+LabelJoin+" with the vendor utility and join with --method preloaded", ErrNotOwner)
	}
	for _, label := range sharedLabels() {
		found, err := t.findLabel(s, label)
		if err != nil {
			return err
		}
		for _, h := range found {
			local, err := readAttribute(t.module, s, h, pkcs11.CKA_LOCAL)
			if err != nil {
				return err
			}
			if !attributeEquals(attribute{want: false}, local) {
				return fault.New(fault.Conflict, op, "the HSM holds both the join key pair "+LabelJoin+
					" and the locally generated key "+label+"; nothing was "+
					"deleted. If this node belongs to a cluster, delete "+LabelJoin+" with the vendor utility")
			}
		}
	}
	return t.deleteLabels(op, s, sharedLabels()...)
}

// deleteLabels deletes every object with one of the labels and verifies the deletion. It stops with ErrNotOwner at an
// object that another cluster created.
func (t *Token) deleteLabels(op string, s *session, labels ...string) error {
	for _, label := range labels {
		var err error
		if t.attached { // without a connection, deleteLabel reports the error
			err = t.rejectForeign(op, s, label)
		}
		if errors.Is(err, ErrNotOwner) {
			return err
		}
		if err == nil {
			err = t.deleteLabel(s, label)
		}
		if err != nil {
			return notDeletedError(op, label, err)
		}
	}
	return nil
}

var errStillListed = errors.New("the HSM reported the object as deleted but still lists it")

func (t *Token) deleteLabel(s *session, label string) error {
	if !t.attached {
		return pkcs11.Error(pkcs11.CKR_CRYPTOKI_NOT_INITIALIZED)
	}
	found, err := t.findLabel(s, label)
	if err != nil {
		return err
	}
	for _, h := range found {
		if err := t.module.DestroyObject(s.handle, h); err != nil {
			return err
		}
	}
	if len(found) == 0 || t.cfg.ReadOnly {
		return nil
	}
	if found, err = t.findLabel(s, label); err == nil && len(found) > 0 {
		err = errStillListed
	}
	return err
}

// notDeletedError returns the error for an object that could not be deleted.
func notDeletedError(op, label string, cause error) error {
	_, row, ok := lookUpCKR(cause)
	if !ok {
		row.kind = fault.Of(cause)
	}
	return fault.Wrap(row.kind, op, "failed to delete "+label+" from the HSM; the object is unused and will be "+
		"deleted when you retry", cause)
}
