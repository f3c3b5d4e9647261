package transport

import (
	"cmp"
	"context"
	"crypto/tls"
	"slices"
)

// legacySuites are the AES cipher suites of crypto/tls that use CBC or RSA key exchange.
var legacySuites = []uint16{
	tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA, tls.TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA,
	tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256,
	tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA, tls.TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA,
	tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256,
	tls.TLS_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_RSA_WITH_AES_256_GCM_SHA384,
	tls.TLS_RSA_WITH_AES_128_CBC_SHA, tls.TLS_RSA_WITH_AES_256_CBC_SHA, tls.TLS_RSA_WITH_AES_128_CBC_SHA256,
}

var ecdheCurves = []tls.CurveID{tls.X25519, tls.CurveP256, tls.CurveP384, tls.CurveP521}

// withLegacySuites returns settings that add legacySuites while they are allowed. Only clients that need them are
// affected, so no other client gets a weaker suite or a different certificate.
func withLegacySuites(base *tls.Config, allowed func(context.Context) bool) *tls.Config {
	c := base.Clone()
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (selected *tls.Config, err error) {
		if base.GetConfigForClient != nil {
			selected, err = base.GetConfigForClient(hello)
		}
		modern := slices.Contains(hello.SupportedVersions, tls.VersionTLS13) ||
			overlap(hello.CipherSuites, base.CipherSuites) && overlap(hello.SupportedCurves, ecdheCurves)
		if err != nil || modern || !allowed(hello.Context()) {
			return selected, err
		}
		selected = cmp.Or(selected, base).Clone()
		selected.CipherSuites = legacySuites
		return selected, nil
	}
	return c
}

func overlap[T comparable](a, b []T) bool {
	return slices.ContainsFunc(a, func(x T) bool { return slices.Contains(b, x) })
}
