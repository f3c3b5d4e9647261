package config

import (
	"crypto/x509"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/expiry"
	"cryptoserve/engine/sys/certfile"
)

// ServerCertificateSetting names the API certificate, which may need a password and which the node has already loaded.
const ServerCertificateSetting = "tls.certificate_file"

// certificateSetting matches the names of the settings that hold certificates or refer to a file of them.
var certificateSetting = regexp.MustCompile(`\.(ca|certificate)(_file)?$`)

// Certificates returns the certificates in all settings except ServerCertificateSetting, sorted by setting. It
// skips named pipes, and what it cannot read or parse, which UnusableFiles reports.
func (c *Config) Certificates() (list []expiry.Configured) {
	var mu sync.Mutex
	add := func(setting string, certificates []*x509.Certificate) {
		mu.Lock()
		defer mu.Unlock()

		for _, found := range certificates {
			list = append(list, expiry.Configured{
				Setting: setting, Subject: certfile.Name(found.RawSubject), NotBefore: found.NotBefore, NotAfter: found.NotAfter,
			})
		}
	}

	var reads sync.WaitGroup // concurrent, so that many files on a hung share do not delay shutdown
	visitStrings(reflect.ValueOf(c), "", func(setting, value string) {
		if certificateSetting.MatchString(setting) && setting != ServerCertificateSetting {
			reads.Go(func() { add(setting, readableCertificates(setting, value)) })
		}
	})
	reads.Wait()

	slices.SortStableFunc(list, func(a, b expiry.Configured) int { return strings.Compare(a.Setting, b.Setting) })
	return list
}

func readableCertificates(setting, value string) []*x509.Certificate {
	if _, inline := contentOf(setting); inline {
		certificates, _ := certfile.Certificates([]byte(value), nil)
		return certificates
	}

	certificates, _ := host.Bounded(value, func() (found []*x509.Certificate, _ error) {
		if !host.IsPipe(value) {
			found, _ = host.ReadCertificates(value)
		}
		return found, nil
	})
	return certificates
}
