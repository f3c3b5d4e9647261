package config

import (
	"context"
	"fmt"
	"slices"

	"cryptoserve/api/server/auth"
	"cryptoserve/api/server/signin"
)

// WorkloadIdentityConfig configures how the node obtains the keys of workload token issuers.
type WorkloadIdentityConfig struct {
	// Discovery lists the issuers whose keys the node may fetch through OpenID Connect discovery. Tenants can trust
	// other issuers only with a static JWKS.
	Discovery []DiscoveryConfig `yaml:"discovery,omitempty"`
}

// DiscoveryConfig allows discovery at one issuer.
type DiscoveryConfig struct {
	// Issuer is the issuer's HTTPS URL, exactly as in the `iss` claim of its tokens. Required.
	Issuer string `yaml:"issuer"`
	// CAFile is the path of the PEM CA certificates that verify the issuer. Default: system roots.
	CAFile string `yaml:"ca_file,omitempty"`
	// CA is the content of `ca_file`, in the cluster settings only.
	CA string `yaml:"ca,omitempty"`
}

// problems reports all invalid values in the workload_identity section.
func (c *WorkloadIdentityConfig) problems() []error {
	var list []error
	for i, d := range c.Discovery {
		if _, err := signin.NewKeySet(d.Issuer, nil); err != nil {
			list = append(list, inSetting(fmt.Sprintf("workload_identity.discovery[%d].issuer", i), err))
		}
		if slices.ContainsFunc(c.Discovery[:i], func(o DiscoveryConfig) bool { return o.Issuer == d.Issuer }) {
			list = append(list, settingErrorf(fmt.Sprintf("workload_identity.discovery[%d].issuer", i), "is listed more than once"))
		}
	}
	return list
}

// fileProblems reports the CA files that are missing or unusable.
func (c *WorkloadIdentityConfig) fileProblems() []error {
	var list []error
	for i, d := range c.Discovery {
		if _, err := readRoots(d.CA, d.CAFile); err != nil {
			list = append(list, inSetting(fmt.Sprintf("workload_identity.discovery[%d].ca_file", i), err))
		}
	}
	return list
}

// Open returns the function that fetches each issuer's keys. Each fetch reads the issuer's CA file.
func (c *WorkloadIdentityConfig) Open() map[string]auth.FetchKeys {
	fetchers := make(map[string]auth.FetchKeys, len(c.Discovery))
	for _, d := range c.Discovery {
		fetchers[d.Issuer] = d.fetch
	}
	return fetchers
}

func (d DiscoveryConfig) fetch(ctx context.Context) ([]byte, error) {
	roots, err := readRoots(d.CA, d.CAFile)
	if err != nil {
		return nil, inSetting("ca_file", err)
	}
	keys, err := signin.NewKeySet(d.Issuer, roots)
	if err != nil {
		return nil, err
	}
	return keys.Fetch(ctx)
}
