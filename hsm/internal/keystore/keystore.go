// Package keystore finds key pairs that other applications created in a PKCS#11 token, and examines the master key for
// the cross-check. It runs in a store's helper process, and is the only package that imports crypto11. It never creates,
// changes or deletes an object.
package keystore

import (
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/eclipse-keypont/crypto11"
	"github.com/miekg/pkcs11"

	"cryptoserve/hsm/internal/p11"
)

// poolWait limits the wait for a pooled session. It is a safeguard: the daemon sends at most one call per session.
const poolWait = time.Minute

// Sessions is the number of sessions that a Store opens: one for Find, and one that crypto11 keeps idle.
const Sessions = 2

// Store is a crypto11 context. It is safe for concurrent use.
type Store struct {
	config  crypto11.Config
	context *crypto11.Context
	// separate means that crypto11 has its own instance of the module, which does not share the caller's login.
	// p11-kit-client.so creates an instance for each call to C_GetFunctionList.
	separate bool
}

// Open hands module m, which was loaded from path and initialized, over to crypto11 for the token in slot.
// m must have no open sessions, and remains usable.
//
// Open does not log in. The caller does so through m, with its own safeguards against locking the token, and then calls
// ShareLogin.
func Open(m p11.Module, path string, slot uint) (*Store, error) {
	before, err := m.GetTokenInfo(slot)
	if err != nil {
		return nil, err
	}
	if err := m.Finalize(); err != nil { // crypto11 rejects a module that is already initialized
		return nil, err
	}
	s := &Store{config: crypto11.Config{
		Path: path, SlotNumber: new(int(slot)), LoginNotSupported: true, // #nosec G115 -- crypto11 converts it back
		MaxSessions:     Sessions,
		PoolWaitTimeout: poolWait,
	}}
	if s.context, err = crypto11.Configure(new(s.config)); err != nil {
		return nil, err
	}
	if err := m.Initialize(); err == nil {
		s.separate = true
	} else if !errors.Is(err, pkcs11.Error(pkcs11.CKR_CRYPTOKI_ALREADY_INITIALIZED)) {
		return nil, err
	}
	// A module may renumber its slots when it is initialized, and the PIN must not reach another token.
	after, err := m.GetTokenInfo(slot)
	if err != nil {
		return nil, err
	}
	if after.Label != before.Label || after.SerialNumber != before.SerialNumber {
		return nil, pkcs11.Error(pkcs11.CKR_TOKEN_NOT_RECOGNIZED)
	}
	return s, nil
}

// ShareLogin logs crypto11 in with a PIN that the token has just accepted. Most modules need no second login, because a
// login applies to every session of the process. No other call may be running.
func (s *Store) ShareLogin(userType uint, pin []byte) error {
	if !s.separate {
		return nil
	}
	if userType != pkcs11.CKU_USER && userType != crypto11.CryptoUser { // crypto11 would log in as another user
		return pkcs11.Error(pkcs11.CKR_USER_TYPE_INVALID)
	}
	config := s.config
	config.LoginNotSupported, config.UserType, config.Pin = false, int(userType), string(pin) // #nosec G115 -- see above
	context, err := crypto11.Configure(&config)
	config.Pin = "" // crypto11 retains config
	if err != nil {
		return err
	}
	context, s.context = s.context, context
	return context.Close()
}

// Find counts the matching private keys that have a public key object or a certificate. If there is exactly one, Find
// also returns its DER SubjectPublicKeyInfo.
func (s *Store) Find(id, label []byte) (matches int, public []byte, err error) {
	defer func() {
		// crypto11 parses objects that other applications wrote. A malformed one must fail only its own lookup.
		if r := recover(); r != nil {
			err = fmt.Errorf("malformed object: %v", r)
		}
	}()
	found, err := s.context.FindKeyPairs(id, label)
	if err != nil || len(found) != 1 {
		return len(found), nil, err
	}
	if public, err = x509.MarshalPKIXPublicKey(found[0].Public()); err != nil {
		return 0, nil, err
	}
	return 1, public, nil
}
