package contexts

import (
	"errors"
	"fmt"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// checkEncrypts rejects a context in which this node's FIPS policy allows no encryption.
func (s *Service) checkEncrypts(c *entity.Context) error {
	row, _ := algs.Lookup(c.Algorithm)
	if err := s.fips.Check(row, algs.Protect); err != nil {
		return err
	}
	if c.Convergent() {
		return s.fips.Check(algs.Convergent, algs.Protect)
	}
	return nil
}

// blocked returns the value of ContextInfo.Blocked.
func (s *Service) blocked(c *entity.Context) string {
	rejection, found := errors.AsType[*fault.Error](s.checkEncrypts(c))
	if !found {
		return ""
	}

	row, _ := algs.Lookup(c.Algorithm)
	if s.fips.Policy.Allows(row, algs.Process) {
		return "encryption fails on this node: " + rejection.Detail
	}
	return "encryption and decryption fail on this node: " + rejection.Detail
}

// unreadableWarnings names the newest earlier version of a context whose data this node's FIPS policy keeps it from
// decrypting. The versions are sorted newest first.
func (s *Service) unreadableWarnings(c *entity.Context, versions []*keys.Version) []string {
	for _, v := range versions {
		row, _ := algs.Lookup(v.Algorithm)
		inService := v.State == keys.Deactivated && v.Number >= c.MinimumVersion
		if inService && v.Algorithm != c.Algorithm && !s.fips.Policy.Allows(row, algs.Process) {
			return []string{fmt.Sprintf("this node's FIPS mode blocks the data under version %d, which uses %s", v.Number, v.Algorithm)}
		}
	}
	return nil
}

// recommended returns the algorithm to recommend for an existing context whose classification selects the given one. It
// never recommends moving to an algorithm that is not approved, nor staying on one that this node would replace.
func (s *Service) recommended(c *entity.Context, selected algs.Name) algs.Name {
	if c.Algorithm == selected {
		return s.fips.Policy.Choose(selected)
	}
	return algs.Preferred.Choose(selected)
}

// ApprovalWarnings returns the warning for a context that has just been given an algorithm, if that is not approved.
// It applies in every FIPS mode, because changing the algorithm is cheap only while the context has no data.
func ApprovalWarnings(name algs.Name) []string {
	alternative := algs.Preferred.Choose(name)
	if alternative == name {
		return nil
	}
	return []string{fmt.Sprintf("%s is not FIPS-approved, so the context's data must be re-encrypted before FIPS mode "+
		"can be enabled; the approved alternative is %s", name, alternative)}
}
