package transit

import (
	"strings"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/crypto/strength"
)

// saltWarnings returns the FIPS warning about the PSS salt of a signature that has been verified with the options.
func (s *Service) saltWarnings(algorithm algs.Name, public *signature.PublicKey, input, signed []byte, o signature.Options) []string {
	isPSS := strings.HasPrefix(string(algorithm), "RSA") && o.Padding != signature.PaddingPKCS1 &&
		signature.SupportsPadding(algorithm, signature.PaddingPSS)
	if !isPSS || s.fips.Policy.Mode == algs.Disabled {
		return nil
	}

	saltBytes, found := findSaltLength(public, input, signed, o)
	if !found {
		return []string{"the signature's PSS salt is either empty or longer than the digest, and a longer salt is not FIPS-approved"}
	}
	return s.fips.WeaknessWarnings("the signature", strength.PSSSalt(saltBytes, signature.DigestBytes(o.Hash)))
}

// findSaltLength returns the length that the options name. If they name none, it tries the two usual lengths and then
// the other approved ones, because crypto/rsa neither reports the length that it detects nor can require an empty salt.
func findSaltLength(public *signature.PublicKey, input, signed []byte, o signature.Options) (saltBytes int, found bool) {
	if !o.AnySalt {
		return o.SaltBytes, true
	}

	digestBytes := signature.DigestBytes(o.Hash)
	longest := len(signed) - digestBytes - 2 // RFC 8017 section 9.1.1
	candidates := []int{digestBytes, longest}
	for n := 1; n < digestBytes; n++ {
		candidates = append(candidates, n)
	}

	o.AnySalt = false
	for _, n := range candidates {
		o.SaltBytes = n
		if public.Verify(input, signed, o) == nil {
			return n, true
		}
	}
	return 0, false
}
