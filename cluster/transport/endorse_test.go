package transport

import (
	"crypto"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// graceNode is a member with a grace key and an HSM that can fail.
type graceNode struct {
	*node
	memoryKey  *tls.Certificate
	down, over atomic.Bool
}

func (g *graceNode) NewKey() (*tls.Certificate, error) { return g.memoryKey, nil }
func (g *graceNode) Length() time.Duration             { return time.Hour }
func (g *graceNode) Over() bool                        { return g.over.Load() }
func (g *graceNode) HSMDown() bool                     { return g.down.Load() }

func (w *world) graceNode(id string) *graceNode {
	g := &graceNode{memoryKey: w.ca.issue(w.t, testCluster, id, newKey(w.t), time.Now())}
	g.node = w.node(id, func(c *Config) { c.Grace = g })
	return g
}

func (g *graceNode) loseHSM() {
	broken := *g.cert
	broken.PrivateKey = failingKey{g.key, errors.New("the HSM is gone")}
	g.setCertificate(&broken, nil)
	g.down.Store(true)
}

// reconnect makes a new connection to another node.
func (g *graceNode) reconnect(t *testing.T, to *graceNode) error {
	_, err := g.connect(t.Context(), to.peer, protoNode)
	return err
}

// endorsedPair returns two members that hold each other's endorsements.
func endorsedPair(t *testing.T) (a, b *graceNode) {
	w := newWorld(t)
	a, b = w.graceNode("a"), w.graceNode("b")
	if err := errors.Join(a.RenewEndorsement(t.Context(), b.peer), b.RenewEndorsement(t.Context(), a.peer)); err != nil {
		t.Fatal(err)
	}
	return a, b
}

func TestMembersReconnectWithoutTheirHSM(t *testing.T) {
	a, b := endorsedPair(t)
	a.loseHSM()
	b.loseHSM()

	if err := errors.Join(a.reconnect(t, b), b.reconnect(t, a)); err != nil {
		t.Fatal(err)
	}
	if err := b.fetchEndorsement(t.Context(), a.peer); err == nil {
		t.Error("an endorsement was renewed without the HSM")
	}
}

func TestEndedEndorsementIsRefused(t *testing.T) {
	for name, end := range map[string]func(t *testing.T, a, b *graceNode){
		"expired": func(t *testing.T, a, b *graceNode) {
			challenge := make([]byte, challengeBytes)
			response, _ := a.serveEndorse(t.Context(), "b", "", challenge)
			asked := time.Now().Add(-time.Hour - endorsementMargin)
			if err := b.acceptEndorsement("a", challenge, asked, response); err != nil {
				t.Fatal(err)
			}
		},
		"withdrawn": func(t *testing.T, a, b *graceNode) {
			eventually(t, "the withdrawal arrives", func() bool {
				a.WithdrawEndorsement(t.Context())
				a.graceKeys.Store(&graceKeys{current: a.memoryKey}) // as a thief of the key would
				return b.endorsed.get("a").expires.IsZero()
			})
		},
		"withdrawn while a response is under way": func(t *testing.T, a, b *graceNode) {
			challenge, asked := make([]byte, challengeBytes), time.Now()
			response, _ := a.serveEndorse(t.Context(), "b", "", challenge)
			_, _ = b.serveWithdraw(t.Context(), "a", "", nil)
			_ = b.acceptEndorsement("a", challenge, asked, response)
		},
		"withdrawal missed": func(t *testing.T, a, b *graceNode) {
			a.over.Store(true)
			_ = b.fetchEndorsement(t.Context(), a.peer)
		},
		"member removed":    func(_ *testing.T, a, _ *graceNode) { a.world.remove("a") },
		"node key replaced": func(_ *testing.T, a, b *graceNode) { a.world.add("a", b.memoryKey.Leaf) },
	} {
		t.Run(name, func(t *testing.T) {
			a, b := endorsedPair(t)
			a.down.Store(true)
			if err := a.reconnect(t, b); err != nil {
				t.Fatal(err)
			}

			a.down.Store(false)
			end(t, a, b)
			a.down.Store(true)
			if a.reconnect(t, b) == nil || b.reconnect(t, a) == nil {
				t.Error("the grace key still connects")
			}

			b.Recheck()
			for _, c := range b.conns.list() {
				if c.key == KeyHash(a.memoryKey.Leaf) {
					t.Error("a connection of the grace key stays open")
				}
			}
		})
	}
}

func TestGraceKeysRotate(t *testing.T) {
	a, b := endorsedPair(t)
	accepted := func(key *tls.Certificate) bool { return b.identifies(KeyHash(key.Leaf), "a", KeyHash(a.cert.Leaf)) }
	first := a.memoryKey
	challenge := make([]byte, challengeBytes)

	for range 2 {
		aged := *a.graceKeys.Load()
		aged.rotated = time.Now().Add(-graceKeyRotation)
		a.graceKeys.Store(&aged)
		a.memoryKey = a.world.ca.issue(t, testCluster, "a", newKey(t), time.Now())

		response, _ := a.serveEndorse(t.Context(), "b", "", challenge)
		if !accepted(a.graceKeys.Load().current) {
			t.Error("a peer that missed the rotation rejects the current key")
		}
		if err := b.acceptEndorsement("a", challenge, time.Now(), response); err != nil {
			t.Fatal(err)
		}
	}

	if accepted(first) {
		t.Error("a key is still accepted after two rotations")
	}
}

// Every member can sign with the CA, so it can issue a certificate in another member's name.
func TestMemberCannotPoseAsAnother(t *testing.T) {
	a, b := endorsedPair(t)
	impostor := a.world.graceNode("c")
	if err := b.RenewEndorsement(t.Context(), impostor.peer); err != nil {
		t.Fatal(err)
	}

	ownKey := impostor.memoryKey.PrivateKey.(crypto.Signer)
	forged := a.world.ca.issue(t, testCluster, "a", ownKey, time.Now())
	challenge := make([]byte, challengeBytes)

	signedBy := func(signer *graceNode, verifier string, challenge []byte, edit func(*endorsement)) []byte {
		var e endorsement
		response, err := signer.serveEndorse(t.Context(), verifier, "", challenge)
		if err := errors.Join(err, json.Unmarshal(response, &e)); err != nil {
			t.Fatal(err)
		}

		edit(&e)
		response, _ = json.Marshal(e)
		return response
	}
	resign := func(key crypto.Signer, holder *tls.Certificate) func(*endorsement) {
		return func(e *endorsement) {
			e.NodeKey = holder.Leaf.RawSubjectPublicKeyInfo
			e.Signature, _ = key.Sign(nil, e.digest(testCluster, "a", "b", challenge), crypto.SHA256)
		}
	}
	unchanged := func(*endorsement) {}

	for name, response := range map[string][]byte{
		"another node key":     signedBy(impostor, "b", challenge, resign(impostor.key, impostor.cert)),
		"the CA":               signedBy(impostor, "b", challenge, resign(a.world.ca.key, &tls.Certificate{Leaf: a.world.ca.cert})),
		"the grace key itself": signedBy(a, "b", challenge, resign(a.memoryKey.PrivateKey.(crypto.Signer), a.memoryKey)),
		"another grace key":    signedBy(a, "b", challenge, func(e *endorsement) { e.GraceKeys[1] = KeyHash(forged.Leaf) }),
		"a longer lifetime":    signedBy(a, "b", challenge, func(e *endorsement) { e.Lifetime *= 2 }),
		"another verifier":     signedBy(a, "c", challenge, unchanged),
		"another challenge":    signedBy(a, "b", []byte("0123456789abcdef0123456789abcdef"), unchanged),
	} {
		if err := b.acceptEndorsement("a", challenge, time.Now(), response); !errors.Is(err, errBadEndorsement) {
			t.Errorf("%s: got %v, want a rejection", name, err)
		}
	}

	impostor.setCertificate(forged, nil)
	if err := impostor.reconnect(t, b); err == nil {
		t.Error("a member's endorsed key connects in another member's name")
	}
}

// hangingKey simulates a key in an HSM that responds only after a minute.
type hangingKey struct{ crypto.Signer }

func (hangingKey) Sign(io.Reader, []byte, crypto.SignerOpts) ([]byte, error) {
	time.Sleep(time.Minute)
	return nil, io.EOF
}

func TestGraceKeyStandsInForAHangingHSM(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		port := &Transport{cfg: Config{Grace: &graceNode{}}, warnings: newThrottledLog(nil)}
		port.graceKeys.Store(&graceKeys{current: &tls.Certificate{}})

		_, err := nodeSigner{hangingKey{}, port}.Sign(nil, nil, nil)
		if !errors.Is(err, errSignatureHung) || port.graceCertificate() == nil {
			t.Errorf("got %v, want a timeout and then the grace key", err)
		}

		time.Sleep(time.Minute)
		if port.graceCertificate() != nil {
			t.Error("the grace key stays in use after the HSM has responded")
		}
	})
}
