package config

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"strings"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/appliance/internal/pki"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/sys/certfile"
)

// Export returns the replicated keys that the node sets by itself, with the contents of the files that they name. It
// omits the values that a new node gets without being asked.
func (c *Config) Export() (export clustersettings.Export, err error) {
	own, document := c.Own(), map[string]any{}
	skip := func(key, reason string) { export.Skipped = append(export.Skipped, key+": "+reason) }
	for _, k := range clustersettings.Keys {
		switch key := k.Name; {
		case key == keyMetricsToken:
			if c.Metrics.TokenFile != "" {
				setPath(document, []string{"metrics", "token_file"}, c.Metrics.TokenFile)
			}
		case key == keySinks:
			exportEntries(c, key, c.Audit.Sinks, document, skip)
		case key == keyTargets:
			exportEntries(c, key, c.Backup.Targets, document, skip)
		case c.fromCluster(key), !own.overrides(key) && own.isInitial(key):
		case strings.HasSuffix(key, ".listen") && isHostAddress(c.field(key).String()):
			skip(key, "names an address of this host; use the form :PORT for all nodes")
		default:
			setPath(document, strings.Split(key, "."), plain(c.withDefaults().field(key)))
		}
	}
	if err := clustersettings.InlineFiles(document, readContent); err != nil {
		return export, err
	}
	export.Values, err = clustersettings.Parse(document)
	return export, err
}

// exportEntries exports a merged list if the node has an entry that the cluster can store. The result includes the
// cluster's entries, because it replaces the cluster's list.
func exportEntries[T any, P interface {
	*T
	entry
}](c *Config, key string, list []T, document map[string]any, skip func(key, reason string)) {
	var entries []any
	var hasOwn bool
	all, _ := plain(c.field(key)).([]any)
	for i := range list {
		if name, local := P(&list[i]).identify(); local {
			skip(key+"["+name+"]", "has a path on this host, or a URL with a query")
			continue
		}
		entries, hasOwn = append(entries, all[i]), hasOwn || !c.fromCluster(fmt.Sprintf("%s[%d]", key, i))
	}
	if hasOwn {
		setPath(document, strings.Split(key, "."), entries)
	}
}

// isHostAddress reports whether other hosts could not listen on an address.
func isHostAddress(address string) bool {
	name := hostOf(address)
	return !unspecified(name) && name != localhost && !net.ParseIP(name).IsLoopback()
}

// readContent reads a file in the form in which the cluster settings store it.
func readContent(path string, kind clustersettings.Content) (string, error) {
	switch {
	case host.IsPipe(path):
		return "", fmt.Errorf("%s is a pipe, which cannot be read again; use a regular file", path)
	case !kind.PEM:
		value, err := host.ReadSecret(path, "secret")
		defer value.Destroy()
		return string(value.Reveal()), err
	case kind.Secret:
		key, err := pki.ReadKey(path, nil)
		if err != nil {
			return "", err
		}
		der, err := x509.MarshalPKCS8PrivateKey(key)
		return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})), err
	}
	certificates, err := host.ReadCertificates(path)
	if len(certificates) == 0 {
		return "", err
	}
	return string(certfile.EncodePEM(certificates...)), nil // like the node, skip the damaged ones
}
