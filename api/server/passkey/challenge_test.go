package passkey_test

import (
	"strings"
	"testing"
	"time"

	"cryptoserve/api/server/passkey"
	"cryptoserve/api/server/passkey/passkeytest"
	"cryptoserve/api/server/ticket"
	"cryptoserve/engine/sensitive"
)

const statePurpose = "cryptoserve/1/passkey"

// stateKey is the key of newSite(t, 'k').
var stateKey = sensitive.New([]byte(strings.Repeat("k", 32)))

// loginState is the encoded state of a login.
type loginState struct {
	Challenge string `json:"c"`
	IssuedAt  int64  `json:"t"`
}

func (s loginState) encrypt(t *testing.T) string {
	t.Helper()
	state, err := ticket.Seal(stateKey, statePurpose, s)
	if err != nil {
		t.Fatal(err)
	}
	return state
}

// The key that encrypts the state is never rotated, so it must not suffice to renew a recorded login.
func TestRecordedLoginCannotBeRenewed(t *testing.T) {
	s := newSite(t, 'k')
	a := passkeytest.New(t, origin)
	s.make(t, a)

	begun, err := s.BeginAuthentication(nil)
	if err != nil {
		t.Fatal(err)
	}
	recorded := []byte(a.Show(t, string(begun.Options)))

	var state loginState
	if !ticket.Open(stateKey, statePurpose, begun.State, &state) {
		t.Fatal("failed to decrypt the state")
	}
	if _, err := s.FinishAuthentication(state.encrypt(t), recorded); err != nil {
		t.Fatalf("with the original issue time: %v", err)
	}

	s.later = time.Hour
	state.IssuedAt += s.later.Milliseconds()
	_, err = s.FinishAuthentication(state.encrypt(t), recorded)
	wantCause(t, err, passkey.CauseState)
}

// The response to a challenge without an issue time could be of any age.
func TestUndatedChallengeIsRejected(t *testing.T) {
	s := newSite(t, 'k')
	a := passkeytest.New(t, origin)
	s.make(t, a)

	state := loginState{Challenge: strings.Repeat("A", 43), IssuedAt: time.Now().UnixMilli()} // 32 bytes
	response := a.Show(t, `{"rpId":"keys.example.org","challenge":"`+state.Challenge+`"}`)
	_, err := s.FinishAuthentication(state.encrypt(t), []byte(response))
	wantCause(t, err, passkey.CauseState)
}
