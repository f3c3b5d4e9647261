package hsm

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
)

// ErrWeakKey means that the HSM created a key with less protection than was requested, or cannot report its protection.
var ErrWeakKey error = fault.Cause("weak-key")

const callUnwrap = "C_UnwrapKey"

// protections maps each attribute that protects a secret or private key to its stricter value.
var protections = map[uint]bool{
	pkcs11.CKA_SENSITIVE:         true,
	pkcs11.CKA_PRIVATE:           true,
	pkcs11.CKA_WRAP_WITH_TRUSTED: true,
	pkcs11.CKA_EXTRACTABLE:       false,
	pkcs11.CKA_MODIFIABLE:        false,
	pkcs11.CKA_COPYABLE:          false,
	pkcs11.CKA_TOKEN:             false,
}

// againstExport lists the protections that keep a key's value in the HSM.
var againstExport = []uint{pkcs11.CKA_SENSITIVE, pkcs11.CKA_EXTRACTABLE, pkcs11.CKA_WRAP_WITH_TRUSTED}

// checkProtection fails with ErrWeakKey unless the key that call created has each protection that its template
// requested. Some modules accept a template and then override it.
func (m *profiledModule) checkProtection(s pkcs11.SessionHandle, call string, key pkcs11.ObjectHandle, t groupTemplate) error {
	err := m.compareProtection(s, call, key, t)
	problem, weak := errors.AsType[*attributeProblem](err)
	switch {
	case !weak:
		return err
	case m.weakness != nil:
		m.weakness.CompareAndSwap(nil, problem)
		return nil
	default:
		return weakKeyError(problem)
	}
}

func (m *profiledModule) compareProtection(s pkcs11.SessionHandle, call string, key pkcs11.ObjectHandle, t groupTemplate) error {
	var requested []uint
	for _, a := range t.attributes {
		if m.temporary && !slices.Contains(againstExport, a.Type) {
			continue
		}
		strict, protects := protections[a.Type]
		if protects && attributeEquals(attribute{want: strict}, a.Value) && m.profile.CanRead(t.group, a.Type) {
			requested = append(requested, a.Type)
		}
	}
	if len(requested) == 0 || t.group == "public" {
		return nil
	}
	values, err := m.readAttributes(s, key, t.group, requested)
	for _, typ := range requested {
		if got, read := values[typ]; read && !attributeEquals(attribute{want: protections[typ]}, got) {
			text := fmt.Sprintf("%s ignored %s=%t", call, attributeName(typ), protections[typ])
			return &attributeProblem{group: t.group, attribute: typ, call: call, text: text}
		}
	}
	return err
}

// weakKeyError is the error for a new key that failed its protection check.
func weakKeyError(problem *attributeProblem) error {
	// Without a CKR code in the chain, no caller takes this for an unsupported mechanism and tries a weaker one.
	cause := *problem
	cause.err = ErrWeakKey
	return fault.Wrap(fault.AlgorithmDisallowed, "hsm.checkProtection",
		"the HSM does not protect a new key as requested: "+describe(&cause), explainedError{&cause})
}

// forTemporaryKeys returns a view of the module for keys that last only for one procedure. It checks only whether they
// can be read or extracted, so that a lesser flaw does not block a rotation or a recovery.
func (m *profiledModule) forTemporaryKeys() *profiledModule {
	view := *m
	view.temporary = true
	return &view
}

// forExistingKeys returns a view of the module that keeps a weak key and records it for Weakness. It is for loading
// and using keys that may already protect data.
func (t *Token) forExistingKeys() *profiledModule {
	view := *t.module
	view.weakness = &t.weakness
	return &view
}

// Weakness describes the first failed protection check among the keys that this Token loaded or used, or returns "".
// It does not call the HSM.
func (t *Token) Weakness() string {
	if problem := t.weakness.Load(); problem != nil {
		return problem.text
	}
	return ""
}

// rejectWeakness fails with ErrWeakKey if Weakness reports a problem.
func (t *Token) rejectWeakness() error {
	if problem := t.weakness.Load(); problem != nil {
		return weakKeyError(problem)
	}
	return nil
}

// CheckProtection fails with ErrWeakKey if the HSM unwraps secret or private keys with less protection than requested.
// Load tolerates that, so a new node must call CheckProtection. Without loaded keys, it uses test keys.
func (t *Token) CheckProtection(ctx context.Context) error {
	if err := t.rejectWeakness(); err != nil || !t.module.profile.Wraps() {
		return err
	}
	if t.keys.Load() == nil {
		return t.checkProtectionInSandbox(ctx)
	}
	_, _, err := t.GenerateWrapped(ctx) // Load tests only secret keys
	return Explain(err)
}

func (t *Token) checkProtectionInSandbox(ctx context.Context) error {
	c := t.cfg
	c.Sessions = 1
	box := newSandbox(c, t.module.profile)
	test, err := box.provision(ctx)
	if err == nil {
		err = test.CheckProtection(ctx)
	} else if !errors.Is(err, ErrWeakKey) {
		// A joining node needs neither a second connection nor to generate a master key. It checks again when it has
		// received its keys.
		t.cfg.Log.Warn("failed to test the protection of unwrapped keys", "token", c.TokenLabel, "cause", reason(err))
		err = nil
	}
	return errors.Join(err, box.remove(ctx))
}
