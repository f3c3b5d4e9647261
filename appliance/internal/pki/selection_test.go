package pki

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"testing"
	"time"
)

// dialed is a connection to 192.0.2.1.
type dialed struct{ net.Conn }

func (dialed) LocalAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 8443} }

// goHello returns the ClientHello of a Go client that connects by IP address, as the released CLI and SDK do.
func goHello(t *testing.T) (hello tls.ClientHelloInfo) {
	t.Helper()
	client, server := net.Pipe()
	go func() { _ = tls.Client(client, &tls.Config{ServerName: "192.0.2.1"}).HandshakeContext(t.Context()) }()
	_ = tls.Server(server, &tls.Config{GetConfigForClient: func(h *tls.ClientHelloInfo) (*tls.Config, error) {
		hello = *h
		return nil, server.Close()
	}}).HandshakeContext(t.Context())
	return hello
}

func TestCertificateSelection(t *testing.T) {
	certificate := func(names ...string) *x509.Certificate {
		c := new(x509.Certificate)
		c.DNSNames, c.IPAddresses = splitNames(names)
		return c
	}
	const name = "keys.example.org"
	named, withAddress := certificate(name), certificate(name, "192.0.2.1")
	curl, proxy := tls.ClientHelloInfo{SupportedProtos: []string{"h2"}}, tls.ClientHelloInfo{}
	for what, tt := range map[string]struct {
		hello         tls.ClientHelloInfo
		external, own *x509.Certificate
		want          bool
	}{
		"covered name":                  {tls.ClientHelloInfo{ServerName: name}, named, withAddress, true},
		"other name":                    {tls.ClientHelloInfo{ServerName: "localhost"}, named, named, false},
		"proxy":                         {proxy, named, withAddress, true},
		"Go client by address":          {goHello(t), named, withAddress, false},
		"curl by address":               {curl, named, withAddress, false},
		"curl through NAT":              {curl, named, certificate("203.0.113.1"), false},
		"curl by a covered address":     {curl, withAddress, certificate("192.0.2.1", "::1"), true},
		"no address in own certificate": {curl, named, named, true},
	} {
		tt.hello.Conn = dialed{}
		if got := wantsExternal(&tt.hello, tt.external, tt.own); got != tt.want {
			t.Errorf("%s: external certificate %t, want %t", what, got, tt.want)
		}
	}
}

// A client dials an address of the external certificate, which NAT translates to 192.0.2.1.
func TestDefaultCertificate(t *testing.T) {
	own, err := TemporaryCertificate([]string{"192.0.2.1", "localhost"})
	if err != nil {
		t.Fatal(err)
	}
	external, err := TemporaryCertificate([]string{"203.0.113.1"})
	if err != nil {
		t.Fatal(err)
	}
	c := &BootstrapCertificates{Temporary: own}
	c.external.current.Store(external)
	expect := func(d DefaultCertificate, what string, hello tls.ClientHelloInfo, want *tls.Certificate) {
		t.Helper()
		c.SetDefault(d)
		hello.Conn = dialed{}
		if got, err := c.GetCertificate(&hello); err != nil || got != want {
			t.Errorf("%s, %s: external certificate %t, %v", d, what, got == external, err)
		}
	}
	byAddress := goHello(t)
	proxy, byName := byAddress, byAddress
	proxy.Extensions, byName.ServerName = nil, "localhost"
	expect(DefaultAuto, "NAT", byAddress, own)
	expect(DefaultExternal, "NAT", byAddress, external)
	expect(DefaultExternal, "server name", byName, own)
	expect(DefaultAuto, "proxy", proxy, external)
	expect(DefaultCluster, "proxy", proxy, own)
	external.Leaf.NotAfter = time.Unix(1, 0)
	expect(DefaultExternal, "expired", byAddress, own)
}
