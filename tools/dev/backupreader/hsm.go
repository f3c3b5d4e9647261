package main

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/miekg/pkcs11"
)

const masterPrefix = "cs-master-"

// hsm is a read-only session. Its only cryptographic operation is HMAC-SHA256 with a master key.
type hsm struct {
	module  *pkcs11.Ctx
	session pkcs11.SessionHandle
	masters map[string]pkcs11.ObjectHandle // by label
}

func openHSM(library, token, pin string) (*hsm, error) {
	h := &hsm{module: pkcs11.New(library), masters: map[string]pkcs11.ObjectHandle{}}
	if h.module == nil {
		return nil, fmt.Errorf("cannot load the PKCS#11 module %s", library)
	}
	if err := h.module.Initialize(); err != nil {
		return nil, err
	}

	slots, err := h.module.GetSlotList(true)
	if err != nil {
		return nil, err
	}

	at := slices.IndexFunc(slots, func(slot uint) bool {
		info, err := h.module.GetTokenInfo(slot)
		return err == nil && info.Label == token
	})
	if at < 0 {
		return nil, fmt.Errorf("no PKCS#11 token has the label %q", token)
	}

	h.session, err = h.module.OpenSession(slots[at], pkcs11.CKF_SERIAL_SESSION)
	if err != nil {
		return nil, err
	}
	if err := h.module.Login(h.session, pkcs11.CKU_USER, pin); err != nil {
		return nil, err
	}

	return h, h.findMasterKeys()
}

func (h *hsm) findMasterKeys() error {
	secretKeys := []*pkcs11.Attribute{pkcs11.NewAttribute(pkcs11.CKA_CLASS, pkcs11.CKO_SECRET_KEY)}
	if err := h.module.FindObjectsInit(h.session, secretKeys); err != nil {
		return err
	}

	var all []pkcs11.ObjectHandle
	for {
		found, _, err := h.module.FindObjects(h.session, 100)
		if err != nil {
			return err
		}
		if len(found) == 0 {
			break
		}
		all = append(all, found...)
	}
	if err := h.module.FindObjectsFinal(h.session); err != nil {
		return err
	}

	for _, key := range all {
		values, err := h.module.GetAttributeValue(h.session, key, []*pkcs11.Attribute{{Type: pkcs11.CKA_LABEL}})
		if err != nil {
			return err
		}
		if label := string(values[0].Value); strings.HasPrefix(label, masterPrefix) {
			h.masters[label] = key
		}
	}
	return nil
}

func masterLabel(generation uint32) string { return fmt.Sprint(masterPrefix, generation) }

// labelWithCheckValue returns the label of the master key that has a check value, which is in hex.
func (h *hsm) labelWithCheckValue(want string) (string, error) {
	for label := range h.masters {
		mac, err := h.hmac(label, []byte("cryptoserve/kcv"))
		if err != nil {
			return "", err
		}
		if hex.EncodeToString(mac[:8]) == want {
			return label, nil
		}
	}
	return "", fmt.Errorf("the HSM has no master key with the check value %q", want)
}

// derive computes HKDF-Expand-SHA256 with a master key, for one block of output.
func (h *hsm) derive(label string, info []byte, length int) ([]byte, error) {
	if length > sha256.Size {
		return nil, errors.New("keys of more than 32 bytes are not supported")
	}

	block, err := h.hmac(label, slices.Concat(info, []byte{1}))
	if err != nil {
		return nil, err
	}
	return block[:length], nil
}

func (h *hsm) hmac(label string, message []byte) ([]byte, error) {
	key, ok := h.masters[label]
	if !ok {
		return nil, fmt.Errorf("the HSM has no key %s", label)
	}

	mechanism := []*pkcs11.Mechanism{pkcs11.NewMechanism(pkcs11.CKM_SHA256_HMAC, nil)}
	if err := h.module.SignInit(h.session, mechanism, key); err != nil {
		return nil, err
	}
	return h.module.Sign(h.session, message)
}
