package hsm

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/p11"
)

// An HSM without trusted wrapping holds its master and wrapping keys as non-extractable objects, so they can be copied
// only when they are generated. This file implements that procedure, called escrow:
//
//  1. Generate each key as a sensitive, extractable session object.
//  2. Wrap it with RSA-OAEP for each recipient, and for a transport key in the same HSM. Destroy the session object.
//  3. Unwrap the last copy as a persistent, non-extractable object.

// ErrNoEscrow means that the HSM cannot wrap a master key when it generates the key.
var ErrNoEscrow = errors.New("the HSM cannot wrap a master key while generating it")

// Recipient is a public key under which new master and wrapping keys are wrapped at generation: the custodians'
// recovery key, or another node's cs-receive key.
type Recipient struct {
	Key      []byte    // RSA-4096 SubjectPublicKeyInfo in DER
	OAEPHash algs.Name // the strongest hash that the recipient can unwrap with
}

// recipient is a parsed Recipient.
type recipient struct {
	key    *rsa.PublicKey
	hashes []*oaep // strongest first
}

func parseRecipients(op string, list []Recipient) (parsed []recipient, err error) {
	for _, r := range list {
		key, err := parseJoinKey(op, r.Key)
		if err != nil {
			return nil, err
		}
		strongest := slices.IndexFunc(importOAEP, func(o *oaep) bool { return o.name == r.OAEPHash })
		if strongest < 0 {
			return nil, fieldError(op, "oaep_hash", "the OAEP hash must be SHA-256 or SHA-1")
		}
		parsed = append(parsed, recipient{key, importOAEP[strongest:]})
	}
	return parsed, nil
}

// CanEscrow fails with ErrNoEscrow if the HSM's profile rules out wrapping a master key at generation. It makes no HSM
// call.
func (t *Token) CanEscrow() error {
	switch p := t.module.profile; {
	case !p.CanGenerate(LabelMaster):
		return noEscrowError("its master keys are created with the vendor utility (profile "+p.Name+")", nil)
	case !p.SupportsEscrow():
		return noEscrowError("it has no extractable session keys (profile "+p.Name+")", nil)
	default:
		return nil
	}
}

func noEscrowError(why string, cause error) error {
	return fault.Wrap(fault.AlgorithmDisallowed, "hsm.Escrow", ErrNoEscrow.Error()+" because "+why,
		explainedError{errors.Join(ErrNoEscrow, cause)})
}

// trialKeyBits is the modulus size of the transport key in TryEscrow, which carries only test keys.
const trialKeyBits = 2048

// TryEscrow tests the whole escrow procedure with throwaway keys, and deletes them. It needs no loaded keys. If the
// profile rules the procedure out or the HSM rejects a step, the error wraps ErrNoEscrow and names the cause.
func (t *Token) TryEscrow(ctx context.Context) error {
	return t.doSearch(ctx, "hsm.TryEscrow", t.tryEscrow)
}

func (t *Token) tryEscrow(s *session) error {
	if err := t.CanEscrow(); err != nil {
		return err
	}
	err := t.escrowTestKeys(s)
	switch {
	case err == nil, connectionLost(err):
		return err
	case outOfResources(err):
		// ErrNoEscrow would lead the operator to set up without custodians, which is permanent.
		return operatorError("hsm.TryEscrow", "the HSM is full or out of resources, so custodian support could not be "+
			"tested; free some and retry", err)
	default:
		return noEscrowError("a trial run failed: "+reason(err), err)
	}
}

func (t *Token) escrowTestKeys(s *session) (err error) {
	const op = "hsm.TryEscrow"
	withoutTrust := *t.module.profile
	withoutTrust.Trust = ""
	rows := slices.DeleteFunc(t.cfg.specs(&withoutTrust), func(sp keySpec) bool { return sp.public != nil })
	for i := range rows {
		rows[i].label = "cs-probe-" + rand.Text()[:12]
	}
	k, err := t.newTransportKey(s, trialKeyBits)
	if err != nil {
		return err
	}
	defer func() {
		for _, sp := range rows {
			found, findErr := t.findLabel(s, sp.label)
			err = errors.Join(err, findErr)
			for _, h := range found {
				err = errors.Join(err, t.module.DestroyObject(s.handle, h))
			}
		}
		err = errors.Join(err, t.destroy(s, k.private))
	}()
	copies, err := t.generateWrapped(s, rows, []recipient{k.recipient()})
	if err != nil {
		return err
	}
	return t.storeWrapped(op, s, k, &copies[0], rows)
}

func (k *transportKey) recipient() recipient { return recipient{k.public, []*oaep{k.hash}} }

// generateWrapped generates the keys in rows as session objects, and returns one wrapped copy for each recipient.
// Afterward, the keys exist only in those copies.
func (t *Token) generateWrapped(s *session, rows []keySpec, recipients []recipient) (copies []Transfer, err error) {
	var made []pkcs11.ObjectHandle
	defer func() {
		for _, h := range made {
			if t.module.DestroyObject(s.handle, h) != nil {
				err = errors.Join(err, t.replaceSession(s)) // destroys all of the session's objects
				return
			}
		}
	}()
	for _, sp := range rows {
		o := withAttribute(sessionObject(sp.private), pkcs11.CKA_EXTRACTABLE, true)
		o.unwrap = nil
		h, err := t.module.forTemporaryKeys().GenerateKey(s.handle, p11.Mechanism{Type: sp.mechanism}, o.template("cs-escrow"))
		if err != nil {
			return nil, fmt.Errorf("generate an extractable session key: %w", err)
		}
		made = append(made, h)
	}
	kcvs, err := t.checkValues(s, made)
	if err != nil {
		return nil, err
	}
	for _, r := range recipients {
		transfer, err := t.wrapSessionKeys(s, made, r)
		if err != nil {
			return nil, err
		}
		transfer.KeyCheckValues = kcvs
		copies = append(copies, transfer)
	}
	return copies, nil
}

// checkValues computes the check values of a master key and its wrapping keys, if any, given in keySpecs order.
func (t *Token) checkValues(s *session, handles []pkcs11.ObjectHandle) (kcvs KCVs, err error) {
	kcvs.WrapPrivate, kcvs.WrapSecret = absentKeyKCV, absentKeyKCV
	if kcvs.Master, err = t.hmacKCV(s, handles[0]); err != nil || len(handles) == 1 {
		return kcvs, err
	}
	if kcvs.WrapPrivate, err = t.wrappingKCV(s, handles[1]); err != nil {
		return kcvs, err
	}
	kcvs.WrapSecret, err = t.wrappingKCV(s, handles[2])
	return kcvs, err
}

// wrapSessionKeys wraps a master key and its wrapping keys, if any, for one recipient. It uses the strongest OAEP hash
// that both sides support.
func (t *Token) wrapSessionKeys(s *session, handles []pkcs11.ObjectHandle, r recipient) (_ Transfer, err error) {
	o := sessionObject(*publicKey(pkcs11.CKK_RSA, []attribute{
		{"CKA_MODULUS", pkcs11.CKA_MODULUS, r.key.N.Bytes()},
		{"CKA_PUBLIC_EXPONENT", pkcs11.CKA_PUBLIC_EXPONENT, big.NewInt(int64(r.key.E)).Bytes()},
	}, pkcs11.CKA_WRAP))
	public, err := t.module.CreateObject(s.handle, o.template("cs-escrow"))
	if err != nil {
		return Transfer{}, fmt.Errorf("import an RSA public key: %w", err)
	}
	defer func() { err = errors.Join(err, t.destroy(s, public)) }()
	for _, hash := range r.hashes {
		var blobs [3][]byte
		for i, h := range handles {
			if blobs[i], err = t.module.WrapKey(s.handle, hash.mechanism(nil), public, h); err != nil {
				break
			}
			if len(blobs[i]) != r.key.Size() {
				return Transfer{}, fmt.Errorf("the HSM returned a %d-byte wrapped key, expected %d", len(blobs[i]),
					r.key.Size())
			}
		}
		if err == nil {
			return Transfer{OAEPHash: hash.name, Master: blobs[0], WrapPrivate: blobs[1], WrapSecret: blobs[2]}, nil
		}
		if classOf(err) != classRequest { // classRequest means that the hash is unsupported
			break
		}
	}
	return Transfer{}, fmt.Errorf("wrap a key with RSA-OAEP: %w", err)
}

// storeWrapped unwraps the copy that was made for transport key k into the persistent keys in rows, and verifies that
// they are the keys that were wrapped. On failure, the caller deletes their labels.
func (t *Token) storeWrapped(op string, s *session, k *transportKey, own *Transfer, rows []keySpec) error {
	blobs := [][]byte{own.Master, own.WrapPrivate, own.WrapSecret} // in keySpecs order
	var stored []pkcs11.ObjectHandle
	for i := range rows {
		if err := t.unwrapKey(s, k.hash, k.private, blobs[i], &rows[i]); err != nil {
			return fmt.Errorf("unwrap a persistent key: %w", err)
		}
		h, err := t.find(s, &rows[i])
		if err != nil {
			return err
		}
		stored = append(stored, h)
	}
	got, err := t.checkValues(s, stored)
	if err != nil {
		return err
	}
	if _, differs := own.KeyCheckValues.differs(got); differs {
		return fault.New(fault.HSMUnavailable, op, "the key that the HSM unwrapped differs from the key that it wrapped")
	}
	return nil
}

// ProvisionFor is like Provision, but also returns the new master and wrapping keys wrapped for the recipient. It is
// for HSMs without trusted wrapping, which cannot produce such a copy later.
func (t *Token) ProvisionFor(ctx context.Context, to Recipient) (Transfer, error) {
	const op = "hsm.Provision"
	if err := t.CanEscrow(); err != nil {
		return Transfer{}, err
	}
	recipients, err := parseRecipients(op, []Recipient{to})
	if err != nil {
		return Transfer{}, err
	}
	var copies []Transfer
	err = t.doExclusive(ctx, op, func(all []*session) error {
		return t.provision(all, func(s *session, rows []keySpec) error {
			return t.withTransportKey(s, func(k *transportKey) (err error) {
				if copies, err = t.generateWrapped(s, rows, append(recipients, k.recipient())); err != nil {
					return err
				}
				return t.storeWrapped(op, s, k, &copies[1], rows)
			})
		})
	})
	if err != nil {
		return Transfer{}, err
	}
	return copies[0], nil
}

// SetupLabels returns the labels of the keys that initial setup created under the given cluster ID.
func (t *Token) SetupLabels(ctx context.Context, cluster string) ([]string, error) {
	var list []string
	err := t.do(ctx, "hsm.SetupLabels", func(s *session) error {
		list = nil
		for _, label := range labels(t.specs) {
			found, err := t.findLabel(s, label)
			if err != nil {
				return err
			}
			for _, h := range found {
				tag, err := t.module.tagOf(s, h, label)
				if err != nil {
					return err
				}
				if tag != "" && tag == cluster {
					list = append(list, label)
					break
				}
			}
		}
		return nil
	})
	return list, err
}

// DiscardSetup deletes the keys that an unconfirmed initial setup created under the given cluster ID. It leaves every
// object whose CKA_ID does not carry that ID.
func (t *Token) DiscardSetup(ctx context.Context, cluster string) error {
	const op = "hsm.DiscardSetup"
	return t.doExclusive(ctx, op, func(all []*session) error {
		for _, label := range labels(t.specs) {
			found, err := t.findLabel(all[0], label)
			if err != nil {
				return err
			}
			for _, h := range found {
				tag, err := t.module.tagOf(all[0], h, label)
				if err == nil && tag != "" && tag == cluster {
					err = t.module.DestroyObject(all[0].handle, h)
				}
				if err != nil {
					return notDeletedError(op, label, err)
				}
			}
		}
		return t.syncFiles(op)
	})
}

// transportCleanupTimeout limits the deletion of a transport key, which runs even if the caller's context is canceled.
const transportCleanupTimeout = 10 * time.Second

// MakeGenerationFor generates the master and wrapping keys of generation 2 or later, wraps them for the recipients and
// passes the copies, in the same order, to save. Only if save succeeds does it store the keys in the HSM, so a crash
// never leaves a stored key without its copies. save may use the Token.
//
// It returns fault.Conflict if the HSM already holds keys of this generation, because those can no longer be wrapped.
func (t *Token) MakeGenerationFor(ctx context.Context, generation uint32, to []Recipient,
	save func([]Transfer) error) (err error) {
	const op = "hsm.MakeGeneration"
	if err := t.CanEscrow(); err != nil {
		return err
	}
	recipients, err := parseRecipients(op, to)
	if err != nil {
		return err
	}
	rows := t.generationSpecs(generation)
	var k *transportKey
	var copies []Transfer
	defer func() {
		if k == nil || err == nil { // on success, addGeneration has reconnected, which destroyed the transport key
			return
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), transportCleanupTimeout)
		defer cancel()
		err = errors.Join(err, t.doSearch(ctx, op, func(s *session) error { return t.deleteLabel(s, k.label) }))
	}()
	err = t.doSearch(ctx, op, func(s *session) (err error) {
		if _, _, err := t.findGeneration(s, generation); err == nil {
			return fault.New(fault.Conflict, op, "the HSM already holds "+rows[0].label+", which cannot be wrapped "+
				"because it is not extractable")
		}
		if _, err := t.labelsToCreate(op, s, generation, true); err != nil {
			return err
		}
		if k, err = t.newTransportKey(s, transportKeyBits); err == nil {
			copies, err = t.generateWrapped(s, rows, append(slices.Clip(recipients), k.recipient()))
		}
		return err
	})
	if err != nil {
		return operatorError(op, "the HSM failed to generate and wrap "+rows[0].label, err)
	}
	own := &copies[len(to)]
	if err := save(copies[:len(to)]); err != nil {
		return err
	}
	_, err = t.addGeneration(ctx, op, generation, &own.KeyCheckValues, func(s *session) error {
		found, err := t.findLabel(s, k.label) // a reconnection during save invalidates the handle
		if err != nil {
			return err
		}
		if len(found) != 1 {
			return fault.New(fault.HSMUnavailable, op, "the connection to the HSM was lost before "+rows[0].label+
				" was stored; the next attempt generates a new key")
		}
		k.private = found[0]
		return t.storeWrapped(op, s, k, own, rows)
	})
	return err
}
