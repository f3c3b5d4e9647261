package pki

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/clock"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/sys/certfile"
	"cryptoserve/hsm"
)

// Config configures a Manager.
type Config struct {
	Dir datadir.Dir
	// Identity holds the CA certificates. The Manager updates it and saves it in Dir when they change.
	Identity *datadir.Identity
	HSM      *hsm.Token
	// Cluster returns the cluster record, or nil until the replicated state has one.
	Cluster func() *entity.Cluster
	// Members returns all members, including removed ones, and whether the replicated state is current.
	Members func() (list []*entity.Member, current bool)
	// Clock reads the guarded clock. Only the KMIP certificates need it.
	Clock func() clock.Reading
	Log   *slog.Logger
}

// Manager holds the CAs of a node and the certificates that it issues from them. It starts empty; CreateCA, LoadCA or
// ImportCA gives it the cluster CA. Its accessors may be called concurrently at any time.
type Manager struct {
	dir      datadir.Dir
	identity *datadir.Identity
	hsm      *hsm.Token
	record   func() *entity.Cluster
	members  func() (list []*entity.Member, current bool)
	clock    func() clock.Reading
	log      *slog.Logger

	clusterCA atomic.Pointer[issuer]             // the cluster CA
	previous  atomic.Pointer[x509.Certificate]   // the cluster CA certificate before its last renewal
	first     atomic.Pointer[x509.Certificate]   // caches firstCA
	apiCA     atomic.Pointer[issuer]             // replaces the cluster CA for the API, after a rotation
	server    atomic.Pointer[ServerCertificates] // nil until OpenServer
	kmip      atomic.Pointer[KMIPCertificates]   // nil until OpenServer
	peer      atomic.Pointer[PeerCertificate]    // nil without a cluster port
}

// NewManager returns a Manager without a CA. It does not call the HSM.
func NewManager(c Config) *Manager {
	return &Manager{dir: c.Dir, identity: c.Identity, hsm: c.HSM, record: c.Cluster, members: c.Members, clock: c.Clock, log: c.Log}
}

// ServerConfig determines the certificates of the API.
type ServerConfig struct {
	Names          []string // DNS names and IP addresses for self-issued certificates
	RequestedNames []string // names to request from an external CA; if empty, no request is written
	Subject        string   // subject of the request, in the format of certfile.Name; may be empty
	Files          Files
	Default        DefaultCertificate
}

// OpenServer issues the certificates of the API, loads the external one and prepares the signing request.
func (m *Manager) OpenServer(c ServerConfig) error {
	if m.clusterCA.Load() == nil { // an older node has its CA only in the replicated state
		record := m.record()
		if record == nil {
			return errors.New("the replicated state has no cluster record because initial setup did not finish; " +
				"restore the data directory from a backup")
		}
		if err := m.ImportCA(record.CACertificate, record.CAKey); err != nil {
			return err
		}
		if err := m.dir.WriteIdentity(m.identity); err != nil {
			return err
		}
	}
	s := &ServerCertificates{
		currentIssuer: m.apiIssuer, nodeKey: m.hsm.NodeSigner(), nodeID: m.identity.NodeID, names: c.Names,
		hsmDown: m.hsm.DownSince, log: m.log.With("part", "certificates"), onChange: func() {},
		hsmBusy: m.hsm.Busy, hsmReserve: m.hsm.Reserve, handshakes: newHandshakeSlots(m.hsm.Sessions() / 2),
		path: m.dir.Path(nodeCertificateFile),
	}
	s.previous = readNodeCertificate(s.path)
	if err := s.issue(host.Now()); err != nil {
		return err
	}
	s.external = &externalCertificate{nodeKey: s.nodeKey, files: c.Files, log: s.log}
	s.external.byDefault.Store(&c.Default)
	s.external.reload()
	m.updateRequest(c)
	m.kmip.Store(&KMIPCertificates{
		api: s, members: m.members, clock: m.clock, store: kmipStore{dir: m.dir, hsm: m.hsm, nodeID: s.nodeID},
	})
	m.server.Store(s)
	return nil
}

// Server returns the certificates of the API, or nil before OpenServer has succeeded.
func (m *Manager) Server() *ServerCertificates { return m.server.Load() }

// KMIP returns the certificates of the KMIP port, or nil before OpenServer has succeeded.
func (m *Manager) KMIP() *KMIPCertificates { return m.kmip.Load() }

// PrepareServer loads or issues the API certificates for new hostnames and certificate files, and returns a function
// that switches to them. Its errors start with the configuration key.
func (m *Manager) PrepareServer(c ServerConfig) (commit func(), err error) {
	s := m.Server()
	commitFiles, err := s.external.prepare(c.Files)
	if err != nil {
		return nil, fmt.Errorf("tls.certificate_file: %w", err)
	}
	commitNames, err := s.prepareNames(c.Names, host.Now())
	if err != nil {
		return nil, fmt.Errorf("names: %w", err)
	}
	return func() {
		commitNames()
		commitFiles()
		s.external.byDefault.Store(&c.Default)
		s.onChange()
		m.updateRequest(c)
	}, nil
}

// Validity is the validity period of a certificate, with its purpose. Peers exchange it as JSON.
type Validity struct {
	Use       string    `json:"use"`
	NotBefore time.Time `json:"not_before"`
	NotAfter  time.Time `json:"not_after"`
	Issuer    string    `json:"issuer,omitempty"`
	Names     []string  `json:"names,omitempty"`
}

// Validities returns the validity periods of the certificates that this node presents or trusts.
func (m *Manager) Validities() (list []Validity) {
	add := func(use string, c *x509.Certificate) {
		if c != nil {
			list = append(list, Validity{use, c.NotBefore, c.NotAfter, certfile.Name(c.RawIssuer), namesOf(c)})
		}
	}
	if a := m.clusterCA.Load(); a != nil {
		add("cluster-ca", a.certificate)
	}
	add("former-cluster-ca", m.previous.Load())
	if a := m.apiCA.Load(); a != nil {
		add("api-ca", a.certificate)
	}
	if c := m.server.Load(); c != nil {
		if external := c.external.loaded.Load(); external != nil { // the chain is valid until its first expiry
			add("api", external.chain.Leaf())
			list[len(list)-1].NotAfter = external.chain.FirstToExpire().NotAfter
		} else {
			add("api", c.node.Load().Leaf)
		}
	}
	if pair := m.KMIP().inUse(); pair != nil {
		add("kmip", pair.leaf())
	}
	if p := m.peer.Load(); p != nil {
		if peer := p.current.Load(); peer != nil {
			add("cluster", peer.Leaf)
		}
	}
	return list
}

// Finding reports a CA, API or KMIP certificate that requires operator action, or nil if there is none.
func (m *Manager) Finding(now time.Time) *nodes.Problem {
	if a := m.clusterCA.Load(); a != nil && now.After(a.certificate.NotAfter.Add(30*24*time.Hour-caOverlap)) {
		return &nodes.Problem{
			Code: "certificate-ends",
			Detail: "The cluster CA certificate could not be renewed and expires at " +
				a.certificate.NotAfter.UTC().Format(time.RFC3339) + ".",
			NextStep: "Check the HSM, and see the node's log for the cause.",
		}
	}
	if a := m.apiCA.Load(); a != nil && now.After(a.certificate.NotAfter.Add(-caOverlap)) {
		return &nodes.Problem{
			Code: "certificate-ends",
			Detail: "The API CA certificate expires at " +
				a.certificate.NotAfter.UTC().Format(time.RFC3339) + ".",
			NextStep: "Run 'cryptoserve cluster rotate-ca' and follow its instructions.",
		}
	}
	if c := m.server.Load(); c != nil {
		if end := c.standby.Load().Leaf.NotAfter; now.After(end.Add(-standbyLifetime / 4)) {
			return &nodes.Problem{
				Code: "certificate-ends",
				Detail: "The API certificates could not be renewed. The earliest one expires at " +
					end.UTC().Format(time.RFC3339) + ".",
				NextStep: "Check the HSM, and see the node's log for the cause.",
			}
		}
		return cmp.Or(c.external.finding(now), m.KMIP().finding(now))
	}
	return nil
}
