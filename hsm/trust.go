package hsm

import (
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/p11"
	"cryptoserve/hsm/profile"
)

// Trust logs in as the security officer and sets CKA_TRUSTED on another HSM's join key. c.PIN is the security officer
// PIN. Trust must run in a separate process, because PKCS#11 does not allow a security officer login while user
// sessions are open (v2.40 section 5.6).
//
// Before using the PIN, Trust checks that the object has the label from TransferKeys, is an RSA-4096 public key with
// the given fingerprint and can only wrap. It returns fault.Conflict if the object does not match and fault.Unavailable
// if it is missing.
//
// If the PIN is wrong, Trust returns an error wrapping ErrPIN after one attempt, and this process never retries that
// PIN.
func Trust(c Config, label string, fingerprint [sha256.Size]byte) error {
	const op = "hsm.Trust"
	if base, _ := splitJoinLabel(label); base != JoinLabel(fingerprint) {
		return fault.New(fault.Malformed, op, "the label does not match the join key's fingerprint")
	}
	c, err := c.withDefaults()
	if err != nil {
		return err
	}
	m, _, err := c.loadModule(nil)
	if err != nil {
		return err
	}
	if err := initialize(m, op); err != nil {
		return err
	}
	return errors.Join(toFault(op, trustObject(m, &c, label, fingerprint)), toFault(op, finalizeQuietly(m)))
}

func trustObject(module p11.Module, c *Config, label string, fingerprint [sha256.Size]byte) (err error) {
	const op = "hsm.Trust"
	slot, info, err := c.findToken(module, op)
	if err != nil {
		return err
	}
	profile, err := c.selectProfile(module, info)
	if err != nil {
		return err
	}
	m := &profiledModule{Module: module, profile: profile}
	h, err := m.OpenSession(slot, sessionFlags)
	if err != nil {
		return err
	}
	s := &session{handle: h}
	defer func() { err = errors.Join(err, m.CloseSession(h)) }()
	// Public keys are visible without a login.
	if _, _, err := findJoinKey(m, s, label, fingerprint, false); err != nil {
		return err
	}
	if err := loginOfficer(m, c, op, s, info.Flags); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.Logout(h)) }()
	key, pub, err := findJoinKey(m, s, label, fingerprint, false)
	if err != nil {
		return err
	}
	if err := markTrusted(m, s, key, label, pub); err != nil {
		return fmt.Errorf("mark %s as trusted: %w", label, err)
	}
	_, _, err = findJoinKey(m, s, label, fingerprint, true)
	return err
}

// markTrusted sets CKA_TRUSTED on a join key. PKCS#11 specifies who may set the attribute but not when (v2.40 section
// 4.8), and SoftHSM2 allows it only when an object is created. If the profile selects TrustReplace, markTrusted
// therefore replaces the key with a trusted copy.
func markTrusted(m *profiledModule, s *session, key pkcs11.ObjectHandle, label string, pub *rsa.PublicKey) error {
	mark := encodeAttributes([]attribute{trustedAttribute(true)})
	if m.profile.Trust != profile.TrustReplace {
		return m.SetAttributeValue(s.handle, key, mark)
	}
	o := joinPublicKeyObject(pub)
	tag, err := m.tagOf(s, key, label)
	if err != nil {
		return err
	}
	m.tag = func() string { return tag }
	if err := m.DestroyObject(s.handle, key); err != nil {
		return err
	}
	_, err = m.CreateObject(s.handle, append(o.template(label), mark...))
	return err
}

// findJoinKey finds the single object with the label and verifies its fingerprint and attributes. The parameter named
// "is" holds the expected value of CKA_TRUSTED.
func findJoinKey(m *profiledModule, s *session, label string, fingerprint [sha256.Size]byte, is bool) (
	pkcs11.ObjectHandle, *rsa.PublicKey, error) {
	const op = "hsm.Trust"
	found, err := findLabel(m, s, label)
	switch {
	case err != nil:
		return 0, nil, err
	case len(found) == 0:
		return 0, nil, fault.New(fault.Unavailable, op, "the HSM has no key "+label+"; start the transfer again")
	case len(found) > 1:
		return 0, nil, fault.New(fault.Conflict, op, fmt.Sprintf("the HSM has %d objects labeled %s, so none was marked as trusted", len(found), label))
	}
	var pub *rsa.PublicKey
	if pub, err = readRSAKey(m, s, joinKeyBits, found[0]); err == nil {
		var der []byte
		if der, err = x509.MarshalPKIXPublicKey(pub); err == nil && JoinFingerprint(der) != fingerprint {
			err = errors.New("fingerprint mismatch")
		}
	}
	switch classOf(err) {
	case classNone, classRequest:
	default:
		return 0, nil, err
	}
	if err != nil {
		return 0, nil, fault.Wrap(fault.Conflict, op, label+" is not the approved join key", err)
	}
	o := joinPublicKeyObject(pub)
	o.attributes = append(o.attributes, trustedAttribute(is))
	return found[0], pub, o.check(m, s, found[0], label)
}

// loginOfficer logs in as the security officer. It tries each PIN at most once. If only one attempt remains, it does
// not try at all, because a security officer lockout cannot be undone.
func loginOfficer(m p11.Module, c *Config, op string, s *session, flags uint) error {
	officer := *c
	officer.officer = true
	switch {
	case flags&pkcs11.CKF_SO_PIN_LOCKED != 0:
		return fault.Wrap(fault.HSMUnavailable, op, "the HSM security officer PIN is locked; see the vendor documentation", ErrPIN)
	case flags&pkcs11.CKF_SO_PIN_FINAL_TRY != 0:
		return fault.Wrap(fault.HSMUnavailable, op, "login was not attempted because one more wrong security officer PIN "+
			"would lock the HSM; verify the PIN by logging in with the vendor utility", ErrPIN)
	}
	err := officer.tryPIN(op, flags&pkcs11.CKF_SO_PIN_COUNT_LOW, func() error { return m.Login(s.handle, pkcs11.CKU_SO, c.PIN.Reveal()) })
	if errors.Is(err, errAlreadyLoggedIn) {
		return nil
	}
	_, row, _ := lookUpCKR(err)
	if row.class != classPIN {
		return err
	}
	return fault.Wrap(fault.HSMUnavailable, op, "the HSM rejected the security officer PIN ("+row.name+
		"); login is not retried, so correct the PIN before the next transfer", errors.Join(ErrPIN, err))
}
