package hsm

import (
	"crypto/x509"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/miekg/pkcs11"
)

// A sweep deletes the join keys that interrupted transfers left in the HSM. While a trusted one remains, an attacker
// with its private key and the HSM's PIN can extract every master key.

// joinKeyClaim says who may still need a join key.
type joinKeyClaim int

const (
	unclaimed    joinKeyClaim = iota // its transfer has ended
	peerClaim                        // another node's transfer may be running
	foreignClaim                     // this cluster did not create it, and never deletes it
)

// joinKey identifies a join key across sweeps. Marking it as trusted is progress, and restarts its grace period.
type joinKey struct {
	label   string
	trusted bool
}

// joinKeyGrace returns how long another node's transfer may stay at one step. If a slower transfer loses its key, it
// fails and can be repeated.
func (t *Token) joinKeyGrace(key joinKey) time.Duration {
	grace := max(time.Minute, 6*t.healthTimeout)
	if key.trusted {
		return grace
	}

	return 10 * grace // the key cannot wrap yet, and the security officer's login may be slow
}

// sweepJoinKeys deletes leftover join keys and records those that remain. The caller must hold t.keygen.objects, which
// excludes this node's own transfers.
func (t *Token) sweepJoinKeys(op string, s *session) error {
	found, err := t.findJoinKeys(s)
	if err != nil {
		t.joinKeys.failedSearches.Add(1)
		return err
	}
	t.joinKeys.failedSearches.Store(0)

	now := time.Now()
	firstSeen := map[joinKey]time.Time{}
	var leftovers []string
	var failures error
	for h, key := range found {
		since, seen := t.joinKeys.firstSeen[key]
		if !seen {
			since = now
		}
		age := now.Sub(since) // monotonic, so setting the system clock has no effect

		claim := t.claimOn(s, h, key.label)
		spared := claim == peerClaim && age < t.joinKeyGrace(key)
		var failure error
		if !spared && claim != foreignClaim {
			failure = t.destroyJoinKey(op, s, h, key.label)
		}

		missing, _ := t.missingObject(s, h, key.label)
		unlisted := missing != ""
		deleted := failure == nil || classOf(failure) == classObject // possibly by another node
		if unlisted && deleted {
			continue
		}
		if unlisted && key.trusted {
			t.joinKeys.hidden = append(t.joinKeys.hidden, key.label)
		}

		firstSeen[key] = since
		failures = errors.Join(failures, failure)

		// Without a login, no second sweep follows that could report the key.
		probablyInUse := spared && age < joinKeyRecheck && !t.cfg.publicSession
		if key.trusted && !probablyInUse {
			leftovers = append(leftovers, key.label)
		}
	}

	leftovers = append(leftovers, t.joinKeys.hidden...)
	t.joinKeys.firstSeen = firstSeen
	t.joinKeys.leftovers.Store(&leftovers)

	return failures
}

// findJoinKeys returns the RSA wrapping keys that are labeled as join keys, and the trusted test keys of a probe.
func (t *Token) findJoinKeys(s *session) (map[pkcs11.ObjectHandle]joinKey, error) {
	labels, err := t.publicKeyLabels(s, pkcs11.CKK_RSA, pkcs11.NewAttribute(pkcs11.CKA_WRAP, true))
	if err != nil {
		return nil, err
	}

	found := map[pkcs11.ObjectHandle]joinKey{}
	for h, label := range labels {
		ofProbe := strings.HasPrefix(label, labelProbe+"-")
		if !ofProbe && !strings.HasPrefix(label, joinPrefix) {
			continue
		}

		value, err := readAttribute(t.module, s, h, pkcs11.CKA_TRUSTED)
		trusted := err != nil || !attributeEquals(trustedAttribute(false), value)
		if trusted || !ofProbe {
			found[h] = joinKey{label, trusted}
		}
	}

	return found, nil
}

// publicKeyLabels returns the labels of the public keys of one type that match the filter.
func (t *Token) publicKeyLabels(
	s *session, keyType uint, filter ...*pkcs11.Attribute,
) (map[pkcs11.ObjectHandle]string, error) {
	template := []*pkcs11.Attribute{
		pkcs11.NewAttribute(pkcs11.CKA_CLASS, pkcs11.CKO_PUBLIC_KEY),
		pkcs11.NewAttribute(pkcs11.CKA_KEY_TYPE, keyType),
	}
	found, err := t.module.Find(s.handle, append(template, filter...))
	if err == nil && len(found) == 0 {
		_, err = t.module.GetTokenInfo(t.slot) // see findLabel
	}
	if err != nil {
		return nil, err
	}

	labels := map[pkcs11.ObjectHandle]string{}
	for _, h := range found {
		label, err := readAttribute(t.module, s, h, pkcs11.CKA_LABEL)
		if connectionLost(err) {
			return nil, err
		}
		if err == nil { // one deleted or unreadable object must not hide the others
			labels[h] = string(label)
		}
	}

	return labels, nil
}

// claimOn determines who may still need a key that findJoinKeys returned.
func (t *Token) claimOn(s *session, h pkcs11.ObjectHandle, label string) joinKeyClaim {
	base, sender := splitJoinLabel(label)
	ofProbe := !strings.HasPrefix(label, joinPrefix) // a probe trusts no key in an HSM that a node uses
	if ofProbe || sender == t.senderID() {
		return unclaimed
	}

	tag, err := t.module.tagOf(s, h, label)
	cluster := t.cfg.cluster()
	untagged := tag == ""
	ofThisCluster := tag == cluster.ID || tag == cluster.AbandonedID

	switch {
	case err != nil, !untagged && !ofThisCluster:
		return foreignClaim
	case untagged && !t.matchesJoinLabel(s, h, base):
		return foreignClaim
	case sender != "", untagged && cluster.Inherited, t.mayBeShared(s):
		return peerClaim
	default:
		return unclaimed
	}
}

// matchesJoinLabel reports whether label is the JoinLabel of a public key, which shows that an appliance imported it.
func (t *Token) matchesJoinLabel(s *session, h pkcs11.ObjectHandle, label string) bool {
	public, err := readRSAKey(t.module, s, joinKeyBits, h)
	if err != nil {
		return false
	}

	der, err := x509.MarshalPKIXPublicKey(public)

	return err == nil && label == JoinLabel(JoinFingerprint(der))
}

// mayBeShared reports whether the HSM holds another node's key, or cannot be searched.
func (t *Token) mayBeShared(s *session) bool {
	labels, err := t.publicKeyLabels(s, pkcs11.CKK_EC)
	for _, label := range labels {
		ofPeer := label != t.cfg.NodeLabel && label != LabelDrillNode
		if ofPeer && nodeLabelPattern.MatchString(label) {
			return true
		}
	}

	return err != nil
}

// destroyJoinKey deletes a leftover by its handle, because a foreign object may have the same label.
func (t *Token) destroyJoinKey(op string, s *session, h pkcs11.ObjectHandle, label string) error {
	t.joinKeys.hidden = slices.DeleteFunc(t.joinKeys.hidden, func(l string) bool { return l == label })

	if err := t.module.DestroyObject(s.handle, h); err != nil {
		return notDeletedError(op, label, err)
	}
	if missing, err := t.missingObject(s, h, label); err == nil && missing == "" {
		return notDeletedError(op, label, errStillListed)
	}
	t.cfg.Log.Warn("deleted join key of an interrupted key transfer", "token", t.cfg.TokenLabel, "label", label)

	return t.syncFiles(op)
}
