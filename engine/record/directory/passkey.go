package directory

import (
	"bytes"
	"slices"

	"cryptoserve/engine/crypto/algs"
)

// Limits of passkeys. An authenticator's name for a credential has 1023 bytes at most (WebAuthn Level 3, section 4, Credential ID); a public
// key of RSA-4096 has 530.
const (
	PasskeysMax          = 20 // of a user
	PasskeyNameMax       = 64 // bytes
	CredentialMax        = 1023
	passkeyKeyMax        = 1024
	maxPasskeyAssertions = 20
)

// PasskeyAssertionLifetime is for how long a challenge that was answered is remembered, in milliseconds. None is good for longer.
const PasskeyAssertionLifetime = 10 * 60 * 1000

// Passkey is a WebAuthn credential that a user signs in with. The private key never leaves their authenticator.
type Passkey struct {
	ID   string `cbor:"1,keyasint"`
	Name string `cbor:"2,keyasint"` // for its owner to know it by
	// RelyingParty is the DNS name that it was made for. Browsers use it nowhere else.
	RelyingParty string `cbor:"3,keyasint"`
	// Credential is what the authenticator calls it, PublicKey its key as a COSE_Key (RFC 9052 section 7) of an algorithm.
	Credential []byte    `cbor:"4,keyasint"`
	PublicKey  []byte    `cbor:"5,keyasint"`
	Algorithm  algs.Name `cbor:"6,keyasint"`
	// Synced says that it may be on several devices; that never changes.
	Synced bool `cbor:"7,keyasint,omitempty"`
	// Counter is how often it has signed, as the authenticator says; most that are synced always say 0.
	Counter   uint32 `cbor:"8,keyasint,omitempty"`
	CreatedAt int64  `cbor:"9,keyasint"`
	UsedAt    int64  `cbor:"10,keyasint,omitempty"`
	// Answers are the challenges that it answered lately: each is good once in the whole cluster.
	Answers []PasskeyAssertion `cbor:"11,keyasint,omitempty"`
}

// PasskeyAssertion is a challenge that was answered, and when.
type PasskeyAssertion struct {
	Challenge [32]byte `cbor:"1,keyasint"` // SHA-256
	At        int64    `cbor:"2,keyasint"`
}

// Valid reports whether a passkey can be stored.
func (k *Passkey) Valid() bool {
	return k.ID != "" && k.Name != "" && len(k.Name) <= PasskeyNameMax && k.RelyingParty != "" &&
		len(k.Credential) > 0 && len(k.Credential) <= CredentialMax && len(k.PublicKey) > 0 && len(k.PublicKey) <= passkeyKeyMax
}

// HasSigned reports whether the passkey has answered a challenge before.
func (k *Passkey) HasSigned(challenge [32]byte) bool {
	return slices.ContainsFunc(k.Answers, func(a PasskeyAssertion) bool { return a.Challenge == challenge })
}

// WithAssertion returns the passkey after another answer. It is nil when there were too many lately to remember.
func (k *Passkey) WithAssertion(a PasskeyAssertion, counter uint32) *Passkey {
	next := *k
	next.Answers = slices.DeleteFunc(slices.Clone(k.Answers), func(old PasskeyAssertion) bool { return old.At+PasskeyAssertionLifetime <= a.At })
	if len(next.Answers) >= maxPasskeyAssertions {
		return nil
	}
	next.Answers, next.Counter, next.UsedAt = append(next.Answers, a), counter, max(k.UsedAt, a.At)
	return &next
}

// Cloned reports whether a counter says that two authenticators use the passkey (WebAuthn Level 3, section 6.1.1).
func (k *Passkey) Cloned(counter uint32) bool {
	return (counter != 0 || k.Counter != 0) && counter <= k.Counter
}

// Passkey returns the user's passkey with an id, or nil.
func (u *User) Passkey(id string) *Passkey {
	return u.passkey(func(k *Passkey) bool { return k.ID == id })
}

// PasskeyOf returns the user's passkey that an authenticator calls by a name, or nil.
func (u *User) PasskeyOf(credential []byte) *Passkey {
	return u.passkey(func(k *Passkey) bool { return bytes.Equal(k.Credential, credential) })
}

func (u *User) passkey(is func(*Passkey) bool) *Passkey {
	for i := range u.Passkeys {
		if is(&u.Passkeys[i]) {
			return &u.Passkeys[i]
		}
	}
	return nil
}

// HasPasskeyFor reports whether the user has a passkey that works at a DNS name.
func (u *User) HasPasskeyFor(relyingParty string) bool {
	return u.passkey(func(k *Passkey) bool { return k.RelyingParty == relyingParty }) != nil
}

// NeedsPasskey reports whether the settings ask somebody with these roles for a passkey.
func (s *Settings) NeedsPasskey(roles []Role) bool {
	return slices.ContainsFunc(roles, func(r Role) bool { return slices.Contains(s.PasskeyRoles, r) })
}
