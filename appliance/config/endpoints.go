package config

import (
	"cmp"
	"crypto/tls"
	"net"
	"net/url"

	"cryptoserve/api/server/signin"
	"cryptoserve/appliance/internal/tlscheck"
)

// TLSEndpoints lists the TLS servers outside the cluster that the node connects to.
func (c *Config) TLSEndpoints() (list []tlscheck.Endpoint) {
	add := func(name, location string, config func() (*tls.Config, error)) {
		u, err := url.Parse(location)
		if err != nil {
			return // Validate reports it
		}
		if port := map[string]string{"https": "443", "ldaps": "636", "ldap": "389", "tls": u.Port()}[u.Scheme]; port != "" {
			list = append(list, tlscheck.Endpoint{
				Name: name, Address: net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port)), Config: config,
				HTTP: u.Scheme == "https", LDAP: u.Scheme == "ldap",
			})
		}
	}
	for i := range c.Audit.Sinks {
		if s := &c.Audit.Sinks[i]; !s.Unencrypted {
			add("audit sink "+s.Name, cmp.Or(s.URL, "tls://"+s.Address), s.tlsConfig)
		}
	}
	for _, w := range c.Audit.Witnesses {
		add("witness", w.URL, trusting("", w.CAFile))
	}
	for _, t := range c.Backup.Targets {
		if t.S3 != nil {
			add("backup target "+t.Name, t.S3.Endpoint, trusting(t.S3.CA, t.S3.CAFile))
		}
	}
	for i := range c.SignIn.Providers {
		p := &c.SignIn.Providers[i]
		for _, location := range p.URLs {
			add("directory "+p.Name, location, trusting(p.CA, p.CAFile))
		}
		add("identity provider "+p.Name, cmp.Or(p.Issuer, signin.Preset(p.Preset).Server()), trusting(p.CA, p.CAFile))
	}
	for _, d := range c.WorkloadIdentity.Discovery {
		add("workload issuer", d.Issuer, trusting(d.CA, d.CAFile))
	}
	return list
}

// trusting returns a function that loads a TLS client configuration; see readRoots.
func trusting(ca, caFile string) func() (*tls.Config, error) {
	return func() (*tls.Config, error) {
		roots, err := readRoots(ca, caFile)
		return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots}, err
	}
}
