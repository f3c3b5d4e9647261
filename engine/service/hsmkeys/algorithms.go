package hsmkeys

import (
	"cmp"
	"slices"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
)

// firmwareAlgorithms lists the algorithms that only recent HSM firmware has.
var firmwareAlgorithms = []algs.Name{
	algs.Ed25519, algs.MLDSA44, algs.MLDSA65, algs.MLDSA87, algs.MLKEM512, algs.MLKEM768, algs.MLKEM1024,
}

// version6Algorithms lists the algorithms whose HSM-protected keys an older node could store but not use.
var version6Algorithms = append([]algs.Name{algs.RSA2048, algs.RSA3072, algs.RSA4096}, firmwareAlgorithms...)

// Supports returns nil if this node's HSM and the cluster protocol version allow HSM-protected keys of an algorithm.
func (s *Service) Supports(name algs.Name) error {
	err := s.hsm.Supports(name)
	if err != nil && fault.Of(err) != fault.HSMUnavailable { // a busy HSM must not hide the next error
		return err
	}
	return cmp.Or(s.CheckProtocol(name), err)
}

// CheckProtocol returns nil if the cluster protocol version allows HSM-protected or adopted keys of an algorithm.
func (s *Service) CheckProtocol(name algs.Name) error {
	if slices.Contains(version6Algorithms, name) && !s.store.View().Cluster().Since6() {
		return fault.NeedsVersion(opHSMKey, "HSM-protected "+string(name)+" keys require", 6)
	}
	return nil
}

// needsMemberCheck reports whether v starts a wrapped key of an algorithm that depends on each HSM's firmware. Later
// versions are not checked, so that rotation does not need every node.
func needsMemberCheck(v *keys.Version) bool {
	return len(v.Wrapped) != 0 && v.Number == 1 && slices.Contains(firmwareAlgorithms, v.Algorithm)
}
