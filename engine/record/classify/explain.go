package classify

import (
	"fmt"
	"strings"

	"cryptoserve/engine/crypto/algs"
)

// summary describes the recommendation and its inputs in one sentence.
func summary(l *Layers, d *Derived) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s with new keys every %d days and %s audit protects %s data (%s) %s",
		d.Algorithm, d.KeyRotationDays, d.AuditLevel, l.DataIdentity.Sensitivity, humanize(l.DataIdentity.Category), humanize(l.usage()))
	if days := l.ThreatModel.ProtectionLifetimeDays; days > 0 {
		b.WriteString(", for " + formatDays(days))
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
		b.WriteString("; it is quantum-resistant")
	}
	return b.String() + "."
}

// Reasons for not recommending an algorithm that do not depend on the recommended one.
const (
	reasonNoQuantumNeed = "nothing here asks for quantum resistance, and each message would be 1120 bytes longer"
	reasonNoSIVNeed     = "it reads each message twice to forgive a repeated nonce, which only the usage in_use has to fear"
	reasonNotApproved   = "not FIPS-approved, and slower where the processor has AES instructions"
)

// alternatives returns the three closest algorithms and why each was not recommended.
func alternatives(l *Layers, d *Derived) []Alternative {
	switch d.Algorithm {
	case algs.AES128GCM:
		return []Alternative{
			{algs.AES256GCM, fmt.Sprintf("%d bits are enough; take it where the sensitivity may rise", d.MinimumSecurityBits)},
			{algs.AES256GCMSIV, reasonNoSIVNeed},
			{algs.X25519MLKEM768AES256GCM, reasonNoQuantumNeed},
		}
	case algs.AES256GCMSIV:
		return []Alternative{
			{algs.AES256GCM, "a nonce used twice under one key would give away its authentication key"},
			{algs.AES256CCM, "as sensitive to nonces as GCM, and takes 64 KiB at most"},
			{algs.X25519MLKEM768AES256GCM, reasonNoQuantumNeed},
		}
	case algs.X25519MLKEM768AES256GCM:
		return []Alternative{
			{algs.AES256GCM, "holds against quantum computers, but the key that protects also opens; here a public key protects"},
			{algs.AES256GCMMLKEM1024, "256 bits, but one break of ML-KEM opens everything; here X25519 would have to break too"},
			{algs.P256MLKEM768AES256GCM, "of equal strength; it takes the place of this one in FIPS mode"},
		}
	default:
		return []Alternative{aes128Alternative(l, d), hybridAlternative(l, d), {algs.ChaCha20Poly1305, reasonNotApproved}}
	}
}

// aes128Alternative explains why AES-256-GCM was recommended over AES-128-GCM.
func aes128Alternative(l *Layers, d *Derived) Alternative {
	why := fmt.Sprintf("128 bits, where at least %d are asked for", d.MinimumSecurityBits)
	switch {
	case d.MinimumSecurityBits > 128:
	case l.usage() == Streaming:
		why = "streams are encrypted with 256 bits"
	default:
		why = "enough for the sensitivity, but what travels may be recorded and kept"
	}
	return Alternative{algs.AES128GCM, why}
}

// hybridAlternative explains why AES-256-GCM was recommended over the hybrid algorithm.
func hybridAlternative(l *Layers, d *Derived) Alternative {
	why := reasonNoQuantumNeed
	if d.QuantumResistant && l.usage() == Streaming {
		why = "streams need a context whose key is derived; take it in a second context for what is not streamed"
	}
	return Alternative{algs.X25519MLKEM768AES256GCM, why}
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
