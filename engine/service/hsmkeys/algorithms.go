package hsmkeys

import (
	"slices"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/keys"
)

// firmwareAlgorithms lists the algorithms that only recent HSM firmware has.
var firmwareAlgorithms = []algs.Name{
	algs.Ed25519, algs.MLDSA44, algs.MLDSA65, algs.MLDSA87, algs.MLKEM512, algs.MLKEM768, algs.MLKEM1024,
}

// Supports returns nil if this node's HSM supports HSM-protected keys of an algorithm.
func (s *Service) Supports(name algs.Name) error { return s.hsm.Supports(name) }

// needsMemberCheck reports whether v starts a wrapped key of an algorithm that depends on each HSM's firmware. Later
// versions are not checked, so that rotation does not need every node.
func needsMemberCheck(o *keys.NamedKey, v *keys.Version) bool {
	startsKey := v.Number == 1 || v.ID == o.ActiveKey // a rotation has not made v active yet
	return len(v.Wrapped) != 0 && startsKey && slices.Contains(firmwareAlgorithms, v.Algorithm)
}
