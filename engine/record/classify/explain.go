package classify

import (
	"fmt"
	"strings"

	"cryptoserve/engine/crypto/algs"
)

// summary describes the recommendation and its inputs in one sentence.
func summary(l *Layers, d *Derived) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s with key rotation every %d days and %s auditing is recommended for %s-sensitivity data "+
		"(%s) %s",
		d.Algorithm, d.KeyRotationDays, d.AuditLevel, l.DataIdentity.Sensitivity, humanize(l.DataIdentity.Category), humanize(l.usage()))
	if days := l.ThreatModel.ProtectionLifetimeDays; days > 0 {
		b.WriteString(", to protect it for " + formatDays(days))
	}
	for i, a := range l.ThreatModel.Adversaries {
		switch {
		case i == 0:
			b.WriteString(", against ")
		case i == len(l.ThreatModel.Adversaries)-1:
			b.WriteString(" and ")
		default:
			b.WriteString(", ")
		}
		b.WriteString(describeAdversary(a))
	}
	if d.QuantumResistant {
		b.WriteString("; this choice is quantum-resistant")
	}
	return b.String() + "."
}

// Reasons for not recommending an algorithm. They do not depend on which algorithm is recommended instead.
const (
	reasonNoQuantumNeed = "quantum resistance is not required, and this algorithm would add 1153 bytes to each message"
	reasonNoSIVNeed     = "needs two passes over each message to tolerate nonce reuse, which only the in_use " +
		"usage requires"
	reasonNotApproved = "not FIPS-approved, and slower on CPUs with AES instructions"
)

// alternatives returns the three closest algorithms and why each was not recommended.
func alternatives(l *Layers, d *Derived) []Alternative {
	switch d.Algorithm {
	case algs.AES128GCM:
		return []Alternative{
			{algs.AES256GCM, fmt.Sprintf("%d bits are sufficient; choose this algorithm if the sensitivity may increase", d.MinimumSecurityBits)},
			{algs.AES256GCMSIV, reasonNoSIVNeed},
			{algs.P256MLKEM768AES256GCM, reasonNoQuantumNeed},
		}
	case algs.AES256GCMSIV:
		return []Alternative{
			{algs.AES256GCM, "reusing a nonce under the same key would reveal the authentication key"},
			{algs.AES256CCM, "as vulnerable to nonce reuse as GCM, and limited to 64 KiB per message"},
			{algs.P256MLKEM768AES256GCM, reasonNoQuantumNeed},
		}
	case algs.P256MLKEM768AES256GCM:
		return []Alternative{
			{algs.AES256GCM, "quantum-resistant, but the same key encrypts and decrypts, whereas the hybrid " +
				"encrypts with a public key"},
			{algs.AES256GCMMLKEM1024, "256-bit strength, but relies on ML-KEM alone, whereas the hybrid stays " +
				"secure unless P-256 is also broken"},
			{algs.X25519MLKEM768AES256GCM, "equally strong, but not FIPS-approved"},
		}
	default:
		return []Alternative{aes128Alternative(l, d), hybridAlternative(l, d), {algs.ChaCha20Poly1305, reasonNotApproved}}
	}
}

// aes128Alternative explains why AES-256-GCM was recommended over AES-128-GCM.
func aes128Alternative(l *Layers, d *Derived) Alternative {
	why := fmt.Sprintf("128-bit key, but at least %d bits are required", d.MinimumSecurityBits)
	switch {
	case d.MinimumSecurityBits > 128:
	case l.usage() == Streaming:
		why = "streaming always uses a 256-bit key"
	default:
		why = "sufficient for the sensitivity, but data in transit may be recorded for later attack"
	}
	return Alternative{algs.AES128GCM, why}
}

// hybridAlternative explains why AES-256-GCM was recommended over the hybrid algorithm.
func hybridAlternative(l *Layers, d *Derived) Alternative {
	why := reasonNoQuantumNeed
	if d.QuantumResistant && l.usage() == Streaming {
		why = "streaming requires a context with a derived key; use a second context for data that is not streamed"
	}
	return Alternative{algs.P256MLKEM768AES256GCM, why}
}

// describeAdversary returns the noun phrase for an adversary.
func describeAdversary(a Adversary) string {
	switch a {
	case OpportunisticAttacker:
		return "opportunistic attackers"
	case NationState:
		return "nation states"
	case InsiderThreat:
		return "insiders"
	case QuantumComputer:
		return "quantum computers"
	default:
		return humanize(a)
	}
}

// humanize replaces the underscores in an enum value with spaces.
func humanize[E ~string](word E) string { return strings.ReplaceAll(string(word), "_", " ") }

// formatDays formats a duration in days, or in years if it is a whole number of years.
func formatDays(days uint32) string {
	n, unit := days, "day"
	if days > 0 && days%DaysPerYear == 0 {
		n, unit = days/DaysPerYear, "year"
	}
	if n != 1 {
		unit += "s"
	}
	return fmt.Sprintf("%d %s", n, unit)
}
