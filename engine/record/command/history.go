package command

import "cryptoserve/engine/record/stamp"

// RenewHistory continues the cluster's history under a new ID, and changes nothing else. A node cannot know that its disk
// was rolled back, so the leader commits this after a cold start, before the first write could reuse a lost stamp. It
// does nothing if the state has seen the ID.
type RenewHistory struct {
	History uint64 `cbor:"1,keyasint"`
}

// ForkAfterLoss is like StartHistory, for a cluster that has learned from a backup that it lost writes, or cannot rule
// that out. Every node may propose it, so it does nothing unless the state still has the given stamp.Past.Origin.
type ForkAfterLoss struct {
	Origin  uint64 `cbor:"1,keyasint"`
	History uint64 `cbor:"2,keyasint"`
	At      int64  `cbor:"3,keyasint"`
	// Reserved is the backup's stamp.Past.Reserved. The lost writes may include forks, whose numbers are skipped too.
	Reserved uint64 `cbor:"4,keyasint,omitempty"`
}

// longAgo is the time of a fork that postpones no destruction.
const longAgo = 1

// NewPrecaution returns a fork for a cluster that has no evidence of a loss. It skips version numbers and raises message
// counts, but postpones nothing, because erasures wait for the backup targets anyway. Its history ID marks it as no
// recovery.
func NewPrecaution(origin uint64) ForkAfterLoss {
	return ForkAfterLoss{Origin: origin, History: stamp.NewPrecautionID(), At: longAgo}
}

// NewPrecautionInRecovery is NewPrecaution for a cluster whose last recovery is unchecked. It counts as a recovery, so
// that the check remains due.
func NewPrecautionInRecovery(origin uint64) ForkAfterLoss {
	return ForkAfterLoss{Origin: origin, History: stamp.NewHistory(), At: longAgo}
}

// NewEmptyWrite returns a fork that does nothing, because no history has the origin 0. It makes a single node renew its
// history, which that node otherwise defers until its first write.
func NewEmptyWrite() ForkAfterLoss { return NewPrecaution(0) }

// TakesVersionNumber reports whether an unwrapped command adds a version whose number a fork would skip.
func TakesVersionNumber(c Command) bool {
	switch c := c.(type) {
	case RotateContext, RotateKey, AddTransitVersions, ImportSecret:
		return true
	case PutSecret: // FirstNumber covers the secrets that start at 1
		return c.Version.Number > 1 || c.SecretCreatedAt != 0
	case ChangeContext:
		return c.Version != nil
	default:
		return false
	}
}

// FirstNumber returns the number at which an unwrapped command starts the versions of a name, which lost writes may have
// created too. It returns 0 for other commands, for imports that dictate their numbers, and for names that are random.
func FirstNumber(c Command) uint32 {
	switch c := c.(type) {
	case CreateContext:
		return c.Version.Number
	case CreateKey:
		if c.Version.Objects == nil { // the name of a PKCS#11 client's key is derived from a nonce
			return c.Version.Number
		}
	case CreateTransitKey:
		if len(c.Versions) > 0 && !c.Versions[0].Imported {
			return c.Versions[0].Number
		}
	case PutSecret:
		if c.Replaces == 0 {
			return c.Version.Number
		}
	}
	return 0
}

// ConflictsWithLostWrites reports whether a command must wait until the backups have been checked for lost writes. Such
// a command takes a version number that those may have used, or completes a destruction that they may have canceled.
func ConflictsWithLostWrites(c Command) bool {
	switch c := c.(type) {
	case Guarded:
		inside, _ := c.Inner()
		return ConflictsWithLostWrites(inside)
	case GuardedApplication:
		inside, _ := c.Inner()
		return ConflictsWithLostWrites(inside)
	case PutSecret:
		return true
	case DecideApproval: // the approved command may be a rotation
		return c.Decision.Approve
	case DestroyVersion, ShredLegacy, ShredSecrets, ExpireKMIPLocks, DeleteTenant:
		return true
	default:
		return TakesVersionNumber(c)
	}
}
