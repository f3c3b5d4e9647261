package appliance

import (
	"net"
	"sync"

	"cryptoserve/api"
	"cryptoserve/appliance/internal/tlscheck"
)

// prepareKMIP opens, moves or closes the KMIP port. A move keeps the open connections, because many clients never
// reconnect. Unlike the API port, it is closed while the node is unprovisioned, sealed or restarting, so that clients
// try their next server.
func (n *node) prepareKMIP(next *Config) (commit, abort func(), err error) {
	server := n.apiServer
	return n.preparePort(&n.kmipPort, portChange{
		key: "kmip.listen", address: next.KMIP.Listen,
		switched: func() {
			server.SetKMIP(n.kmipConfig(next))
			if listeners := n.kmipPort.listeners; listeners != nil { // the names may have changed
				n.kmipBound.Store(new(next.BoundKMIPAddress(listeners)))
			}
		},
		serve: func(listeners []net.Listener) (stop func()) {
			n.kmipBound.Store(new(next.BoundKMIPAddress(listeners)))
			n.log.Info("serving KMIP", "address", listeners[0].Addr().String())
			var serving sync.WaitGroup
			for _, l := range listeners {
				serving.Go(func() { _ = server.ServeKMIP(l) }) // fails only when l is closed
			}
			return func() {
				n.kmipBound.Store(nil)
				serving.Wait()
			}
		},
	})
}

// kmipAddress returns the host:port of the KMIP port for local clients, or "" if it is closed.
func (n *node) kmipAddress() string {
	if address := n.kmipBound.Load(); address != nil {
		return *address
	}
	return ""
}

// kmipConfig returns the settings of the KMIP port, or nil if it is disabled.
func (n *node) kmipConfig(c *Config) *api.KMIPConfig {
	if c.KMIP.Listen == "" {
		return nil
	}
	settings := api.KMIPTLSConfig(n.pki.Server().GetKMIPCertificate)
	tlscheck.Watch(settings, n.rememberTLSClient)
	return &api.KMIPConfig{TLS: settings, Version: Version}
}
