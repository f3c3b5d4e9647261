package config

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/sys/certfile"
	"cryptoserve/engine/sys/userfile"
)

// The cluster settings cannot name files, so each field X_file of a replicated setting has a field X with the content.

// contentOf describes a key, such as audit.sinks[0].token, that holds content in place of a file.
func contentOf(key string) (clustersettings.Content, bool) {
	return clustersettings.ContentOf(listIndex.ReplaceAllString(key, ""))
}

// misplacedContents reports the content fields of a configuration without cluster settings. They would leave secrets in
// a file that has no permission check.
func (c *Config) misplacedContents() (problems []error) {
	visitStrings(reflect.ValueOf(c), "", func(key, _ string) {
		if _, ok := contentOf(key); ok {
			problems = append(problems, settingErrorf(key, "is only for cluster settings; put the value in a file and "+
				"set %s_file", key[strings.LastIndex(key, ".")+1:]))
		}
	})
	return problems
}

// contentProblems reports the content fields that are unusable.
func (c *Config) contentProblems() (problems []error) {
	visitStrings(reflect.ValueOf(c), "", func(key, text string) {
		switch kind, ok := contentOf(key); {
		case !ok:
		case !kind.PEM:
			if line, err := userfile.PIN([]byte(text)); err != nil || string(line) != text {
				problems = append(problems, settingErrorf(key, "must be one line without surrounding spaces"))
			}
		case !kind.Secret:
			if _, err := certfile.PublicCertificates([]byte(text)); err != nil {
				problems = append(problems, inSetting(key, err))
			}
		}
	})
	for i := range c.Audit.Sinks {
		if s := &c.Audit.Sinks[i]; s.Certificate != "" && s.Key != "" {
			_, err := inlineCertificate(s.Certificate, s.Key)
			problems = append(problems, inSetting(fmt.Sprintf("audit.sinks[%d].key", i), err))
		}
	}
	return problems
}

// readSecret returns a secret that is given as content or as a file. The "what" argument names it in errors.
func readSecret(content, file, what string) (sensitive.Bytes, error) {
	if content != "" {
		return sensitive.New([]byte(content)), nil
	}
	return host.Bounded(file, func() (sensitive.Bytes, error) { return host.ReadSecret(file, what) })
}

// readRoots returns the CA certificates that are given as content or as a file, or nil if the system roots apply.
func readRoots(content, file string) (*x509.CertPool, error) {
	switch {
	case content != "":
		certificates, err := certfile.Certificates([]byte(content), nil)
		return certfile.Pool(certificates), err
	case file != "":
		return host.Bounded(file, func() (*x509.CertPool, error) { return host.ReadCertPool(file) })
	}
	return nil, nil //nolint:nilnil // crypto/tls takes nil for the system roots
}

// inlineCertificate parses a client certificate and its private key.
func inlineCertificate(certificate, key string) (*tls.Certificate, error) {
	signer, err := certfile.Key([]byte(key), nil)
	certificates, damage := certfile.Certificates([]byte(certificate), nil)
	if err := errors.Join(err, damage); err != nil {
		return nil, err
	}
	chain, err := certfile.Build(certificates, signer.Public(), host.Now())
	if err != nil {
		return nil, err
	}
	return chain.TLS(signer, host.Now()), nil
}
