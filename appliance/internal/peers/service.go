package peers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"cryptoserve/api/server/join"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/pki"
	"cryptoserve/cluster"
	"cryptoserve/cluster/transport"
	"cryptoserve/engine"
	"cryptoserve/engine/record/entity"
)

// Config configures a Service.
type Config struct {
	// AddressMap is transport.Config.AddressMap.
	AddressMap map[string]string
	// Substitute is transport.Config.Substitute.
	Substitute func(ctx context.Context, address string) string

	ClusterID, NodeID string
	Dir               datadir.Dir
	PKI               *pki.Manager
	Grace             Grace
	// Cluster returns the replicated state, or nil until it is open.
	Cluster func() *cluster.Node
	// Halt is called once, when the member with ID from has shown that another member was promoted. It must take this
	// node out of its cluster.
	Halt func(from string, promoted Member)
	// AuditStalled, if not nil, is audit.Log.Stalled.
	AuditStalled func() time.Duration
	Log          *slog.Logger
}

// Service is a node's connection to the other members. Until Listen succeeds, the service is standalone, which means
// that it knows no other member and makes no calls.
type Service struct {
	clusterID, nodeID string
	dir               datadir.Dir
	pki               *pki.Manager
	grace             Grace
	cluster           func() *cluster.Node
	halt              func(from string, promoted Member)
	log               *slog.Logger

	members  *MemberList
	port     *transport.Transport // nil if standalone
	handlers map[string]handler   // by method name; read-only once calls arrive
	joins    joinGate

	addressMap map[string]string
	substitute func(ctx context.Context, address string) string

	engine     atomic.Pointer[engine.Engine]         // nil until SetEngine
	splitBrain atomic.Pointer[splitBrainObservation] // latest observation; nil if there is none
	delayClose atomic.Bool

	supersession supersession
}

// New returns a standalone Service with an empty member list.
func New(c Config) *Service {
	s := &Service{
		clusterID: c.ClusterID, nodeID: c.NodeID, dir: c.Dir, pki: c.PKI, grace: c.Grace, cluster: c.Cluster, log: c.Log,
		handlers: map[string]handler{}, addressMap: c.AddressMap, substitute: c.Substitute, halt: c.Halt,
	}
	s.joins.auditStalled = c.AuditStalled
	s.supersession.record.Store(&datadir.Supersession{})
	s.supersession.stopped = make(chan struct{})
	s.members = newMemberList(c.Dir, s.view)
	s.members.node = c.Cluster
	methodMembers.Handle(s, func(context.Context, string, None) ([]Member, error) { return s.members.All(), nil })
	methodAuthority.Handle(s, func(context.Context, string, None) ([]byte, error) { return s.pki.CABytes(), nil })
	methodSpent.Handle(s, s.handleSpent)
	methodSplitBrain.Handle(s, s.handleSplitBrain)
	methodSuperseded.Handle(s, s.handleSuperseded)
	methodCheckKey.Handle(s, s.handleCheckKey)
	methodHSMKeys.Handle(s, s.handleHSMKeys)
	methodFIPSReport.Handle(s, s.handleFIPSReport)
	methodFIPSSetting.Handle(s, s.handleFIPSSetting)
	return s
}

func (s *Service) view() *cluster.View {
	if c := s.cluster(); c != nil {
		return c.View()
	}
	return nil
}

// Listen opens the cluster port. The "advertise" argument is the address that other nodes dial. If it is empty, they
// dial the listen address.
func (s *Service) Listen(address, advertise string) (err error) {
	s.members.current = func() bool {
		c := s.cluster()
		return c != nil && c.KnowsMembers()
	}
	log := s.log.With("part", "network")
	s.port, err = transport.Listen(transport.Config{
		ClusterID: s.clusterID, NodeID: s.nodeID, Listen: address, Advertise: advertise, AddressMap: s.addressMap,
		Certificate: s.pki.OpenPeer(log).Get, Grace: portGrace{s.grace, s.pki}, Authority: s.pki.CACertificate,
		Member: s.members.Key, Unknown: s.discover, Join: &s.joins, Substitute: s.substitute, Log: log,
	})
	if err != nil {
		return fmt.Errorf("cluster port: %w", err)
	}
	return nil
}

// closeDelay is how long a node keeps its cluster port open after a request to seal or shut down.
const closeDelay = 500 * time.Millisecond

// DelayClose makes Close wait for closeDelay, so that the response to a seal or shutdown request is delivered before
// the port closes. Otherwise an idle node could stop before responding, and the requesting member would report a
// failure.
func (s *Service) DelayClose() { s.delayClose.Store(true) }

// Close closes the cluster port that Listen opened.
func (s *Service) Close() error {
	if s.delayClose.Swap(false) {
		time.Sleep(closeDelay)
	}
	return s.port.Close()
}

// SetEngine gives the service the engine. Until then, the service rejects join requests and peers' reports of
// decryption budget usage.
func (s *Service) SetEngine(e *engine.Engine) {
	s.engine.Store(e)
	s.joins.open(join.Handler(e, s.log.With("part", "join")))
}

// Standalone reports whether the node has no cluster port.
func (s *Service) Standalone() bool { return s.port == nil }

// Addr returns the address of the cluster port, which must be open.
func (s *Service) Addr() string { return s.port.Addr() }

// Members returns the member list.
func (s *Service) Members() *MemberList { return s.members }

// RejectedBy returns how many nodes do not accept this one as a member.
func (s *Service) RejectedBy() int {
	if s.Standalone() {
		return 0
	}
	return s.port.RejectionCount()
}

// ClockAhead reports whether the clock of any member is more than limit ahead of the local one.
func (s *Service) ClockAhead(limit time.Duration) bool {
	return slices.ContainsFunc(s.active(), func(m Member) bool { return s.port.Skew(m.ID) > limit })
}

// active returns the members that have not been removed, sorted by ID. It returns none if the node has no cluster port.
func (s *Service) active() []Member {
	if s.Standalone() {
		return nil
	}
	return slices.DeleteFunc(s.members.All(), func(m Member) bool { return m.Removed })
}

// Others returns the active members except this node.
func (s *Service) Others() []Member {
	return slices.DeleteFunc(s.active(), func(m Member) bool { return m.ID == s.nodeID })
}

// Primaries is like Others, but leaves out the standbys.
func (s *Service) Primaries() []Member {
	return slices.DeleteFunc(s.Others(), func(m Member) bool {
		record := s.record(m.ID)
		return record != nil && record.Standby
	})
}

// record returns a member's record, or nil if the replicated state lacks it or is not open.
func (s *Service) record(id string) *entity.Member {
	if c := s.cluster(); c != nil {
		return c.View().Member(id)
	}
	return nil
}

// nodes returns the active members. It includes this node even if it is not a known member.
func (s *Service) nodes() []Member {
	list := s.active()
	if !slices.ContainsFunc(list, func(m Member) bool { return m.ID == s.nodeID }) {
		list = append(list, Member{ID: s.nodeID})
	}
	return list
}

// Node returns the active member with the given ID. That member may be this node.
func (s *Service) Node(id string) (Member, bool) {
	for _, m := range s.nodes() {
		if m.ID == id {
			return m, true
		}
	}
	return Member{}, false
}

// Network returns the open cluster port for use by package cluster. Methods registered with this Service take
// precedence over the handler that package cluster sets.
func (s *Service) Network() cluster.Network { return network{cluster.Over(s.port), s.handlers} }

type network struct {
	cluster.Network
	handlers map[string]handler
}

// Handle sets the fallback handler for all methods that are not registered with the Service. If fallback is nil, no
// method is served, not even the registered ones.
func (n network) Handle(fallback func(ctx context.Context, from, method string, request []byte) ([]byte, error)) {
	if fallback == nil {
		n.Network.Handle(nil)
		return
	}
	n.Network.Handle(func(ctx context.Context, from, method string, request []byte) ([]byte, error) {
		if handle, ok := n.handlers[method]; ok {
			return handle(ctx, from, request)
		}
		return fallback(ctx, from, method, request)
	})
}

// discover is called when an unknown node connects. It fetches the member lists of known peers to find out whether that
// node has recently joined. Calls to discover never overlap.
func (s *Service) discover(ctx context.Context, unknown string) {
	for _, m := range s.Others() {
		if m.ID == unknown {
			continue
		}
		members, err := query(ctx, s, methodMembers, m)
		if malformed, ok := errors.AsType[decodeError](err); ok {
			s.log.Warn("peer returned malformed member list",
				"member", m.ID, "error", malformed.error)
		}
		if err != nil {
			continue
		}
		s.members.Learn(members)
		if _, known := s.members.Key(unknown); known {
			return
		}
	}
}

// FetchCAs returns the CA certificates of the other members, in DER.
func (s *Service) FetchCAs(ctx context.Context) (certificates [][]byte) {
	for _, m := range s.Others() {
		if der, err := query(ctx, s, methodAuthority, m); err == nil { // skip members that are unreachable or too old for this RPC
			certificates = append(certificates, der)
		}
	}
	return certificates
}

// SaveMembers writes the member list for the next start. A failure is only logged.
func (s *Service) SaveMembers() {
	if s.Standalone() {
		return
	}
	if err := s.members.Save(); err != nil {
		s.log.Warn("failed to save member list", "error", err)
	}
}

// joinGate serves join requests once the engine is open.
type joinGate struct {
	handler      atomic.Pointer[http.Handler]
	auditStalled func() time.Duration // may be nil
}

func (d *joinGate) open(h http.Handler) { d.handler.Store(&h) }

// ServeHTTP forwards the request, or responds with 503 while the node is starting or cannot record it.
func (d *joinGate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch h := d.handler.Load(); {
	case h == nil:
		http.Error(w, "this node is starting; try again", http.StatusServiceUnavailable)
	case d.auditStalled != nil && d.auditStalled() > 0:
		http.Error(w, "this node's audit disk has stalled; try again", http.StatusServiceUnavailable)
	default:
		(*h).ServeHTTP(w, r)
	}
}
