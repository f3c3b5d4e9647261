package peers

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"strings"
	"testing"
	"time"

	"cryptoserve/appliance/internal/pki"
	"cryptoserve/cluster"
	"cryptoserve/cluster/transport"
	"cryptoserve/engine/audit"
	"cryptoserve/tools/dev/testenv"
)

// TestSearchResultFitsIntoAMessage checks that a node can respond to a peer's audit search even if its log has many
// large records.
func TestSearchResultFitsIntoAMessage(t *testing.T) {
	testenv.Slow(t)
	log, err := audit.Open(audit.Config{Dir: t.TempDir(), Node: "node-1", Durability: audit.Relaxed})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := log.Close(); err != nil {
			t.Error(err)
		}
	}()
	wide := strings.Repeat("<", 250)
	for i := range 1200 {
		r := audit.Record{Action: "crypto.encrypt-batch", Resource: wide, Context: wide, KeyID: wide, Result: audit.Denied}
		if i%40 == 0 {
			r.Items = make([]audit.Item, audit.MaxItems)
			for j := range r.Items {
				r.Items[j] = audit.Item{In: 1 << 40, Out: 1 << 40, Code: "forbidden", KeyID: wide[:100]}
			}
		}
		if _, err := log.Append(&r); err != nil {
			t.Fatal(err)
		}
	}
	s := New(Config{})
	s.ServeAuditLog(log)
	answer, err := s.handlers["audit"](t.Context(), "node-2", []byte(`{"limit":1000}`))
	if err != nil {
		t.Fatal(err)
	}
	var found audit.SearchResult
	if err := json.Unmarshal(answer, &found); err != nil || len(found.Records) == 0 || found.Next == 0 {
		t.Fatalf("%d records, next %d, %v", len(found.Records), found.Next, err)
	}
	if len(answer) > transport.MaxMessageBytes {
		t.Errorf("the answer has %d bytes", len(answer))
	}
}

func TestLastRecordsOfAnEmptyLog(t *testing.T) {
	services := connectedServices(t, "node_a", "node_b")
	logs := make([]*AuditLogs, len(services))
	for i, s := range services {
		log, err := audit.Open(audit.Config{Dir: t.TempDir(), Node: s.nodeID, SegmentBytes: 4 << 20})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := log.Close(); err != nil {
				t.Error(err)
			}
		})
		logs[i] = s.ServeAuditLog(log)
		s.Network().Handle(func(context.Context, string, string, []byte) ([]byte, error) { return nil, errors.ErrUnsupported })
	}
	for range 2 {
		if _, err := logs[0].local.Append(&audit.Record{Action: "crypto.encrypt", Result: audit.Success}); err != nil {
			t.Fatal(err)
		}
	}
	want := map[string]uint64{"node_a": 2, "node_b": 0}
	for _, l := range logs {
		if got := l.LastRecords(t.Context()); !maps.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", l.peers.nodeID, got, want)
		}
	}
}

// connectedServices returns services that know each other and listen on loopback.
func connectedServices(t *testing.T, ids ...string) (services []*Service) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	temporary, err := pki.TemporaryCertificate(nil) // self-signed, so it can act as the CA
	check(err)
	template := *temporary.Leaf
	template.ExtKeyUsage = nil
	caKey := temporary.PrivateKey.(crypto.Signer)
	der, err := x509.CreateCertificate(rand.Reader, &template, &template, caKey.Public(), caKey)
	check(err)
	ca, err := x509.ParseCertificate(der)
	check(err)
	var members []Member
	for _, id := range ids {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		check(err)
		der, err := transport.NodeCertificate(ca, caKey, "cluster_1", id, key.Public(), time.Now())
		check(err)
		leaf, err := x509.ParseCertificate(der)
		check(err)
		certificate := &tls.Certificate{Certificate: [][]byte{der, ca.Raw}, PrivateKey: key, Leaf: leaf}
		s := New(Config{NodeID: id, Cluster: func() *cluster.Node { return nil }})
		s.port, err = transport.Listen(transport.Config{
			ClusterID: "cluster_1", NodeID: id, Listen: "127.0.0.1:0", Member: s.members.Key,
			Certificate: func() (*tls.Certificate, error) { return certificate, nil },
			Authority:   func() *x509.Certificate { return ca }, Log: slog.New(slog.DiscardHandler),
		})
		check(err)
		t.Cleanup(func() { check(s.Close()) })
		sum := sha256.Sum256(leaf.RawSubjectPublicKeyInfo)
		services, members = append(services, s), append(members, Member{ID: id, Address: s.Addr(), Key: sum[:]})
	}
	for _, s := range services {
		s.members.Learn(members)
	}
	return services
}
