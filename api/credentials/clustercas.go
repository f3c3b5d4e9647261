package credentials

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
)

// WithClusterCAs returns the "ca" field of a new credential file. trusted holds the PEM certificates that verified the
// connection, and fetch returns those that the cluster reports over it, which include a renewed or pending CA.
//
// The trusted certificates are kept, because a proxy may have a CA that the cluster does not know. If there are none,
// the field stays empty, because any certificate in it would replace the system roots. If fetch fails, the result is
// the trusted certificates together with the error.
func WithClusterCAs(trusted []byte, fetch func() (string, error)) (string, error) {
	if len(trusted) == 0 {
		return "", nil
	}
	reported, err := fetch()
	if err != nil {
		return string(trusted), err
	}

	var added []byte
	for block, rest := pem.Decode(Certificates([]byte(reported))); block != nil; block, rest = pem.Decode(rest) {
		certificate, err := x509.ParseCertificate(block.Bytes)
		isCA := err == nil && certificate.IsCA
		if text := pem.EncodeToMemory(block); isCA && !bytes.Contains(trusted, text) {
			added = append(added, text...)
		}
	}
	return string(added) + string(trusted), nil
}
