package hsm

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
)

// This file imports master keys from the key custodians' copy into an HSM that does not support key transfer. Each key
// is decrypted in this process with the recovery key and enters the HSM under a transport key, so these functions are
// used only on an offline host. migratekeys.go does the same for wrapped keys.

// ErrNoMigration means that the HSM cannot import keys from a backup.
var ErrNoMigration = errors.New("the HSM cannot import keys")

// TryMigration imports, uses and deletes a throwaway secret key and, if keyPairs is true, a private key. It needs no
// loaded keys. If the HSM rejects a step, the error wraps ErrNoMigration and names the cause.
func (t *Token) TryMigration(ctx context.Context, keyPairs bool) error {
	return t.doSearch(ctx, "hsm.TryMigration", func(s *session) error { return t.tryMigration(s, keyPairs) })
}

func (t *Token) tryMigration(s *session, keyPairs bool) error {
	var why string
	var err error
	if p := t.module.profile; p.SessionKeys != nil && !*p.SessionKeys || !p.CanGenerate(LabelMaster) {
		why = "its PKCS#11 module cannot create the required keys (profile " + p.Name + ")"
	} else {
		if err = t.importTestKeys(s, keyPairs); err == nil || connectionLost(err) {
			return err
		}
		why = "a trial run failed: " + reason(err)
	}
	return fault.Wrap(fault.AlgorithmDisallowed, "hsm.TryMigration", ErrNoMigration.Error()+" because "+why,
		explainedError{errors.Join(ErrNoMigration, err)})
}

// connectionLost reports whether err concerns the session or the whole HSM rather than one key.
func connectionLost(err error) bool {
	class := classOf(err)
	return class == classSession || class == classUnavailable || class == classPIN
}

func (t *Token) importTestKeys(s *session, keyPairs bool) (err error) {
	transport, err := t.newTransportKey(s, trialKeyBits)
	if err != nil {
		return err
	}
	label := "cs-probe-" + rand.Text()[:12]
	defer func() { err = errors.Join(err, t.deleteLabel(s, label), t.destroy(s, transport.private)) }()
	value := randomKey()
	err = t.storeMigrated(s, transport, keyKindsByName[algs.HMACSHA256], label, value, nil)
	if err != nil || !keyPairs {
		return err
	}
	if err := t.deleteLabel(s, label); err != nil {
		return err
	}
	pair, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	if value, err = x509.MarshalPKCS8PrivateKey(pair); err != nil {
		return err
	}
	return t.storeMigrated(s, transport, keyKindsByName[algs.ECDSAP256], label, value, &pair.PublicKey)
}

// decryptKey decrypts one of the transfer's keys with the recovery key. The caller must zeroize the result.
func (t *Transfer) decryptKey(op string, recovery *rsa.PrivateKey, label string, wrapped []byte) ([]byte, error) {
	at := slices.IndexFunc(importOAEP, func(o *oaep) bool { return o.name == t.OAEPHash })
	if at < 0 {
		return nil, fieldError(op, "oaep_hash", "the OAEP hash must be SHA-256 or SHA-1")
	}
	value, err := rsa.DecryptOAEP(importOAEP[at].host.New(), nil, recovery, wrapped, nil)
	if err != nil {
		return nil, fault.Wrap(fault.DecryptFailed, op, "the custodians' copy of "+label+
			" is missing or corrupt; use another backup", err)
	}
	return value, nil
}

// ExpectedKCVs returns the check values that this HSM reports for a generation with the given check values. They differ
// if the HSM has no wrapping keys.
func (t *Token) ExpectedKCVs(source KCVs) KCVs {
	if !t.module.profile.Wraps() {
		source.WrapPrivate, source.WrapSecret = absentKeyKCV, absentKeyKCV
	}
	return source
}

// HoldsGeneration reports whether the HSM holds the master and wrapping keys of a generation. It needs no loaded keys.
// It returns fault.Conflict wrapping ErrOtherMaster if the HSM holds a different master key under the same label.
func (t *Token) HoldsGeneration(ctx context.Context, generation uint32, source KCVs) (held bool, err error) {
	const op = "hsm.HoldsGeneration"
	err = t.doSearch(ctx, op, func(s *session) error {
		missing, err := t.missingKeys(op, s, generation, source)
		held = len(missing) == 0
		return err
	})
	return held, err
}

// missingKeys returns the labels of a generation's master and wrapping keys that the HSM lacks. It fails if the HSM
// holds a different master key.
func (t *Token) missingKeys(op string, s *session, generation uint32, source KCVs) (missing []string, err error) {
	rows := t.generationSpecs(generation)
	for i := range rows {
		h, err := t.find(s, &rows[i])
		if errors.Is(err, ErrNotProvisioned) {
			missing = append(missing, rows[i].label)
			continue
		}
		if err != nil {
			return nil, err
		}
		if i > 0 { // wrapping keys are verified when they are loaded
			continue
		}
		kcv, err := t.hmacKCV(s, h)
		if err != nil {
			return nil, err
		}
		if !bytes.Equal(kcv, source.Master) {
			return nil, fault.Wrap(fault.Conflict, op, "the HSM already holds a different "+rows[i].label+
				", which was left untouched; use an empty PKCS#11 token", ErrOtherMaster)
		}
	}
	return missing, nil
}

// ImportGeneration stores the keys of one generation that the HSM lacks, as persistent, non-extractable objects, and
// verifies their check values. transfer holds the keys wrapped under the recovery key. An HSM without wrapping keys
// receives only the master key. On failure, ImportGeneration deletes the objects that it created. The caller loads the
// keys afterward.
func (t *Token) ImportGeneration(ctx context.Context, generation uint32, transfer *Transfer,
	recovery *rsa.PrivateKey) error {
	const op = "hsm.ImportGeneration"
	want := t.ExpectedKCVs(transfer.KeyCheckValues)
	return t.doExclusive(ctx, op, func(all []*session) error {
		missing, err := t.missingKeys(op, all[0], generation, want)
		if err != nil || len(missing) == 0 {
			return err
		}
		verify := func() error {
			_, got, err := t.findGeneration(all[0], generation)
			if err != nil {
				return err
			}
			return checkKCVs(op, generation, &want, got)
		}
		err = t.withTransportKey(all[0], func(transport *transportKey) error {
			return t.importMissing(op, all[0], transport, generation, missing, transfer, recovery)
		})
		if err == nil {
			err = verify()
		}
		if err == nil { // reconnect so that the keys are read from persistent storage, as in Provision
			if generation > 1 {
				t.known.add(generation) // retired generations leave gaps, which a load does not search past
			}
			if err = t.tryReopen(all); err == nil {
				err = verify()
			}
		}
		if err != nil {
			return errors.Join(operatorError(op, "the HSM failed to import "+missing[0], err),
				t.deleteLabels(op, all[0], missing...))
		}
		return t.syncFiles(op)
	})
}

func (t *Token) importMissing(op string, s *session, transport *transportKey, generation uint32, missing []string,
	transfer *Transfer, recovery *rsa.PrivateKey) error {
	blobs := [][]byte{transfer.Master, transfer.WrapPrivate, transfer.WrapSecret} // in keySpecs order
	rows := t.generationSpecs(generation)
	for i := range rows {
		if !slices.Contains(missing, rows[i].label) {
			continue
		}
		value, err := transfer.decryptKey(op, recovery, rows[i].label, blobs[i])
		if err != nil {
			return err
		}
		err = t.importSharedKey(s, transport, value, &rows[i])
		clear(value)
		if err != nil {
			return fmt.Errorf("import %s: %w", rows[i].label, err)
		}
	}
	return nil
}
