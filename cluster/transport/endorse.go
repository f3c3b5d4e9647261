package transport

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

// This file is the side of an endorsement that signs it. endorsed.go is the side that relies on it.

// The transport serves these methods itself. They are part of the cluster protocol from version 8.
const (
	methodEndorse  = "endorse"
	methodWithdraw = "endorsement-withdraw"
)

const (
	// endorseInterval is how often a node asks each peer for a new endorsement.
	endorseInterval = 20 * time.Second
	// endorsementMargin is how long an endorsement outlasts the grace period. It covers the endorsement's age when the
	// HSM fails, and the time until the node notices that.
	endorsementMargin = time.Minute
	// graceKeyRotation limits how long a copy of the node's memory is of use to an attacker.
	graceKeyRotation = 15 * time.Minute
	// withdrawTimeout keeps an unreachable peer from delaying a seal.
	withdrawTimeout = 300 * time.Millisecond

	challengeBytes = 32
)

var (
	errNoGraceKey    = &RemoteError{Code: "no-grace-key", Detail: "this node endorses no key"}
	errCannotEndorse = &RemoteError{Code: CodeNotReady, Detail: "the HSM is unavailable"}
)

// Grace describes the grace period of an HSM outage, during which a node connects to its peers with a key in memory.
type Grace interface {
	// Length is how long the period lasts. It also limits the endorsements that this node accepts.
	Length() time.Duration
	// Over reports whether this node's grace keys must no longer be accepted.
	Over() bool
	// HSMDown reports whether the node key is known to be unusable. It must be fast.
	HSMDown() bool
	// NewKey returns a new key in memory, with its NodeCertificate.
	NewKey() (*tls.Certificate, error)
}

// graceKeys are endorsed together, so that the peers know the next key before it becomes the current one.
type graceKeys struct {
	current, next *tls.Certificate
	rotated       time.Time
}

// keysToEndorse returns the grace keys, after rotating them if that is due.
func (t *Transport) keysToEndorse() (*graceKeys, error) {
	before := t.graceKeys.Load()
	if before != nil && time.Since(before.rotated) < graceKeyRotation {
		return before, nil
	}

	next, err := t.cfg.Grace.NewKey()
	if err != nil {
		return nil, err
	}

	keys := &graceKeys{current: next, next: next, rotated: time.Now()}
	if before != nil {
		keys.current = before.next
	}

	if !t.graceKeys.CompareAndSwap(before, keys) {
		return t.keysToEndorse() // another peer's request was faster
	}
	return keys, nil
}

// endorsement is the response to methodEndorse, whose request is a random challenge.
type endorsement struct {
	GraceKeys [2][32]byte   `json:"grace_keys"` // see KeyHash
	Lifetime  time.Duration `json:"lifetime"`   // from when the challenge was sent
	NodeKey   []byte        `json:"node_key"`   // DER SubjectPublicKeyInfo
	Signature []byte        `json:"signature"`
}

// digest returns what the node key signs. Its prefix sets it apart from that key's other signatures.
func (e *endorsement) digest(cluster, endorser, verifier string, challenge []byte) []byte {
	sum := sha256.Sum256(fmt.Appendf(nil, "cryptoserve/grace-key-endorsement/1\n%s\n%s\n%s\n%x\n%x\n%x\n%d\n",
		cluster, endorser, verifier, challenge, e.GraceKeys[0], e.GraceKeys[1], e.Lifetime))
	return sum[:]
}

// serveEndorse has the node key endorse the grace key for one peer.
func (t *Transport) serveEndorse(_ context.Context, from, _ string, challenge []byte) ([]byte, error) {
	ended := t.cfg.Grace == nil || t.cfg.Grace.Over() || t.closing.Load()
	if ended || len(challenge) != challengeBytes {
		return nil, errNoGraceKey
	}
	if t.cfg.Grace.HSMDown() {
		return nil, errCannotEndorse
	}

	keys, err := t.keysToEndorse()
	if err != nil {
		return nil, err
	}

	own, err := t.nodeCertificate()
	if err != nil {
		return nil, err
	}
	nodeKey := own.PrivateKey.(crypto.Signer)

	e := endorsement{
		GraceKeys: [2][32]byte{KeyHash(keys.current.Leaf), KeyHash(keys.next.Leaf)},
		Lifetime:  t.cfg.Grace.Length() + endorsementMargin,
	}
	if e.NodeKey, err = x509.MarshalPKIXPublicKey(nodeKey.Public()); err != nil {
		return nil, err
	}
	digest := e.digest(t.cfg.ClusterID, t.cfg.NodeID, from, challenge)
	if e.Signature, err = nodeKey.Sign(rand.Reader, digest, crypto.SHA256); err != nil {
		return nil, err
	}

	return json.Marshal(e)
}

// graceCertificate returns the endorsed certificate if the node key cannot sign, and otherwise nil.
func (t *Transport) graceCertificate() *tls.Certificate {
	endorsed := t.graceKeys.Load()
	if endorsed == nil {
		return nil
	}

	if t.cfg.Grace.HSMDown() || t.hungSignatures.Load() > 0 {
		return endorsed.current
	}
	return nil
}

// WithdrawEndorsement stops using the grace key, and tells the peers to stop accepting it. A peer that is
// unreachable finds out when it next asks for an endorsement, or lets it expire.
func (t *Transport) WithdrawEndorsement(ctx context.Context) {
	if t.graceKeys.Load() == nil {
		return
	}
	defer t.graceKeys.Store(nil) // the calls may still need it to connect

	ctx, cancel := context.WithTimeout(ctx, withdrawTimeout)
	defer cancel()

	t.linksMu.Lock()
	links := slices.Collect(maps.Values(t.links))
	t.linksMu.Unlock()

	var calls sync.WaitGroup
	for _, link := range links {
		calls.Go(func() { _, _ = t.Call(ctx, link.peer, methodWithdraw, nil) })
	}
	calls.Wait()
}
