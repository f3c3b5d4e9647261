package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/credentials"
	"cryptoserve/api/localnode"
)

// addressesOneNode reports whether a command reports on or seals the node that receives its requests. Such a command
// must fail rather than move to a node that the user did not select.
func addressesOneNode(cmd *cobra.Command, args []string) bool {
	switch commandName(cmd) {
	case "status", "doctor", "support bundle":
		return true
	case "seal":
		all, _ := cmd.Flags().GetBool("all") // the flag is defined
		return len(args) == 0 && !all
	default:
		return false
	}
}

// selectNodes determines whether c may use other nodes than its server. explicit is set if a flag or a variable names
// the server, and fromLogin if the token file does not name it either.
func (a *app) selectNodes(c *connection, explicit, fromLogin bool) {
	c.discover = !explicit && !a.oneNode
	if !fromLogin || c.session == nil {
		return
	}
	if c.local == nil {
		c.loginServer = c.session.ServerURL
	}
	if a.oneNode {
		c.server = c.direct()
	} else {
		c.learned = credentials.SplitServers(c.session.Learned)
	}
}

// direct returns the server without the service name that a login has added to it.
func (c *connection) direct() string { return cmp.Or(c.loginServer, c.server) }

// noteAddresses records the addresses that the cluster has reported, and keeps those of the saved login current.
func (a *app) noteAddresses(to *connection, found client.Addresses) {
	a.addresses.Store(&found)
	if learned := strings.Join(found.Servers, ","); to.saved && learned != to.session.Learned {
		_ = a.store().UpdateLearned(to.session.Token, learned) // the file may be read-only
	}
}

// clusterAddresses returns the addresses that the cluster has reported to this process. They are empty before the first
// authenticated request.
func (a *app) clusterAddresses() client.Addresses {
	return *cmp.Or(a.addresses.Load(), &client.Addresses{})
}

// addServers sets the addresses of an application's credential file. The file names the service if there is one, and
// keeps the address that this command used, which may be the only one that works from here.
func (a *app) addServers(file *credentials.App, from *connection) {
	file.Server = from.server
	if service := a.clusterAddresses().Service; service != "" {
		all := credentials.JoinServers(service, slices.Concat(file.Servers, credentials.SplitServers(from.direct())))
		file.Server, file.Servers = service, credentials.SplitServers(all)
	}
}

// localTransport connects directly to the node on this host. If the connection may use other nodes, it reaches them
// under their own names, which it verifies.
func localTransport(to *connection) *http.Transport {
	transport := localnode.Transport(to.local)
	own, err := url.Parse(to.server)
	if err != nil || !to.discover {
		return transport
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(to.ca)
	remote := tls.Dialer{Config: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots}}
	transport.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		if strings.EqualFold(address, net.JoinHostPort(own.Hostname(), cmp.Or(own.Port(), "443"))) {
			return localnode.Dial(ctx, to.local)
		}
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		return remote.DialContext(ctx, network, address)
	}
	return transport
}
