package transport

import (
	"context"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"
)

// endorseRetry is the pause after a failed request for an endorsement.
const endorseRetry = 2 * time.Second

var errBadEndorsement = errors.New("the endorsement is not signed with the member's registered key")

// endorsedKey is what this node knows about a peer's grace key. All times are readings of the monotonic clock, and
// nothing is stored, so neither a wrong clock nor a restart extends an endorsement.
type endorsedKey struct {
	graceKeys [2][32]byte
	nodeKey   [32]byte
	expires   time.Time

	withdrawn time.Time // a response to an earlier challenge is void
	renewAt   time.Time
}

// endorsedKeys holds the peers' grace keys. The zero value is ready to use.
type endorsedKeys struct {
	mu     sync.Mutex
	byNode map[string]endorsedKey
}

func (k *endorsedKeys) get(node string) endorsedKey {
	k.mu.Lock()
	defer k.mu.Unlock()

	return k.byNode[node]
}

func (k *endorsedKeys) update(node string, change func(*endorsedKey)) {
	k.mu.Lock()
	defer k.mu.Unlock()

	if k.byNode == nil {
		k.byNode = map[string]endorsedKey{}
	}
	known := k.byNode[node]
	change(&known)
	k.byNode[node] = known
}

func (k *endorsedKeys) renewAfter(node string, wait time.Duration) {
	k.update(node, func(known *endorsedKey) { known.renewAt = time.Now().Add(wait) })
}

// identifies reports whether a key stands for the member that has the given registered key.
func (t *Transport) identifies(presented [32]byte, node string, registered [32]byte) bool {
	if presented == registered {
		return true
	}

	known := t.endorsed.get(node)
	endorsed := slices.Contains(known.graceKeys[:], presented) && registered == known.nodeKey
	return endorsed && time.Now().Before(known.expires)
}

// RenewEndorsement asks a peer to endorse its grace key, if that is due. It also closes the connections whose endorsement
// has expired. Call it about once a second for each peer.
func (t *Transport) RenewEndorsement(ctx context.Context, peer Peer) error {
	if t.cfg.Grace == nil || t.cfg.Grace.Length() == 0 {
		return nil
	}

	t.closeUnendorsed(peer.ID)
	if time.Now().Before(t.endorsed.get(peer.ID).renewAt) {
		return nil
	}

	t.endorsed.renewAfter(peer.ID, endorseInterval)
	err := t.fetchEndorsement(ctx, peer)
	if err != nil {
		t.endorsed.renewAfter(peer.ID, endorseRetry)
	}
	return err
}

func (t *Transport) fetchEndorsement(ctx context.Context, peer Peer) error {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()

	challenge := make([]byte, challengeBytes)
	rand.Read(challenge)
	asked := time.Now()

	response, err := t.Call(ctx, peer, methodEndorse, challenge)
	if remote, ok := errors.AsType[*RemoteError](err); ok && remote.Code == errNoGraceKey.Code {
		t.endEndorsement(peer.ID)
	}
	if err != nil {
		return err
	}
	return t.acceptEndorsement(peer.ID, challenge, asked, response)
}

// acceptEndorsement verifies and stores the response to a challenge. The connection proves nothing, because the grace key
// itself may have authenticated it.
func (t *Transport) acceptEndorsement(node string, challenge []byte, asked time.Time, response []byte) error {
	var e endorsement
	if err := json.Unmarshal(response, &e); err != nil {
		return err
	}

	registered, isMember := t.cfg.Member(node)
	if !isMember || sha256.Sum256(e.NodeKey) != registered {
		return errBadEndorsement
	}

	parsed, _ := x509.ParsePKIXPublicKey(e.NodeKey)
	nodeKey, isECDSA := parsed.(*ecdsa.PublicKey)
	digest := e.digest(t.cfg.ClusterID, node, t.cfg.NodeID, challenge)
	if !isECDSA || !ecdsa.VerifyASN1(nodeKey, digest, e.Signature) {
		return errBadEndorsement
	}

	t.endorsed.update(node, func(known *endorsedKey) {
		if asked.After(known.withdrawn) {
			known.graceKeys = e.GraceKeys
			known.nodeKey = registered
			known.expires = asked.Add(min(e.Lifetime, t.cfg.Grace.Length()+endorsementMargin))
		}
	})
	return nil
}

// serveWithdraw ends the caller's endorsement.
func (t *Transport) serveWithdraw(_ context.Context, from, _ string, _ []byte) ([]byte, error) {
	t.endEndorsement(from)
	return nil, nil
}

func (t *Transport) endEndorsement(node string) {
	t.endorsed.update(node, func(known *endorsedKey) { *known = endorsedKey{withdrawn: time.Now()} })
	t.closeUnendorsed(node)
}

func (t *Transport) closeUnendorsed(node string) {
	registered, isMember := t.cfg.Member(node)
	if !isMember { // Drop closes those connections
		return
	}
	t.conns.closeIf(func(c *memberConn) bool { return c.node == node && !t.identifies(c.key, node, registered) })
}
