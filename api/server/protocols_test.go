package server_test

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"cryptoserve/api/server"
	"cryptoserve/engine"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/service/transit"
	"cryptoserve/engine/sys/certfile"
	"cryptoserve/engine/usecase"
)

// protocol sends equivalent requests over one protocol. A function returns the server's error text if the request fails.
type protocol struct {
	// application returns the caller's application for this protocol.
	application func(*caller) *entity.Application
	// reveal returns plaintext or key material of the site's owner.
	reveal func(*site, *caller) error
	// large is a request with more than 8 KiB of malformed input for the owner's key or store.
	large func(*site, *caller) error
	// fill stores n list items. list lists them.
	fill func(s *site, n int)
	list func(*site, *caller) error
	// create generates a key, which is an RSA-2048 key if rsa is set.
	create func(s *site, c *caller, name string, rsa bool) error
	// unapproved uses an algorithm that FIPS mode forbids.
	unapproved func(*site, *caller) error
}

// protocols has the REST API, and an entry for each protocol that server.Config can enable.
var protocols = map[string]protocol{
	"REST": {
		application: func(c *caller) *entity.Application { return c.app },
		reveal: func(s *site, c *caller) error {
			return s.send(c.token, "POST /api/v1/crypto/decrypt", `{"context":"shared","ciphertext":"`+s.ciphertext+`"}`)
		},
		large: func(s *site, c *caller) error { return s.send(c.token, "POST "+encryptPath, malformedBody) },
		fill:  (*site).addSecrets,
		list:  func(s *site, c *caller) error { return s.send(c.token, "GET /api/v1/secret-stores/kv/secrets", "") },
		create: func(s *site, c *caller, name string, rsa bool) error {
			algorithm := map[bool]string{false: "Ed25519", true: "RSA-PSS-2048"}[rsa]
			return s.send(c.session, "POST /api/v1/keys", `{"name":"`+name+`","context":"shared","algorithm":"`+algorithm+`"}`)
		},
		unapproved: func(s *site, c *caller) error {
			return s.send(c.token, "POST /api/v1/crypto/hash", `{"data":"aGVsbG8=","algorithm":"BLAKE2b-256"}`)
		},
	},
	"Vault": {
		application: func(c *caller) *entity.Application { return c.app },
		reveal: func(s *site, c *caller) error {
			return s.send(c.token, "POST /v1/transit/decrypt/transit", `{"ciphertext":"`+s.transitCiphertext+`"}`)
		},
		large: func(s *site, c *caller) error {
			return s.send(c.token, "POST /v1/transit/encrypt/transit", malformedBody)
		},
		fill: (*site).addSecrets,
		list: func(s *site, c *caller) error { return s.send(c.token, "LIST /v1/kv/metadata/", "") },
		create: func(s *site, c *caller, name string, rsa bool) error {
			kind := map[bool]string{false: "ed25519", true: "rsa-2048"}[rsa]
			return s.send(c.token, "POST /v1/transit/keys/"+name, `{"type":"`+kind+`"}`)
		},
		unapproved: func(s *site, c *caller) error {
			return s.send(c.token, "POST /v1/transit/keys/chacha", `{"type":"chacha20-poly1305"}`)
		},
	},
	"KMIP": {
		application: func(c *caller) *entity.Application { return c.kmipApp },
		reveal: func(s *site, c *caller) error {
			return s.sendKMIP(c, &payloads.GetRequestPayload{UniqueIdentifier: s.object})
		},
		large: func(s *site, c *caller) error {
			return s.sendKMIP(c, kmip.NewUnknownPayload(kmip.OperationRegister, ttlv.Value{Tag: kmip.TagData, Value: []byte(malformedBody)}))
		},
		fill: func(s *site, n int) {
			for i := range n {
				s.AddKMIPObject("owner-kmip", fmt.Sprintf("%036d", i), enginetest.KMIPKey())
			}
		},
		list: func(s *site, c *caller) error { return s.sendKMIP(c, &payloads.LocateRequestPayload{}) },
		create: func(s *site, c *caller, name string, rsa bool) error {
			attributes := kmipAttributes(kmip.CryptographicAlgorithmEC, 256)
			if rsa {
				attributes = kmipAttributes(kmip.CryptographicAlgorithmRSA, 2048)
			}
			return s.sendKMIP(c, &payloads.CreateKeyPairRequestPayload{
				CommonTemplateAttribute: &attributes,
				PrivateKeyTemplateAttribute: &kmip.TemplateAttribute{Attribute: []kmip.Attribute{{
					AttributeName:  kmip.AttributeNameName,
					AttributeValue: kmip.Name{NameValue: name, NameType: kmip.NameTypeUninterpretedTextString},
				}}},
			})
		},
		unapproved: func(s *site, c *caller) error {
			return s.sendKMIP(c, &payloads.CreateRequestPayload{
				ObjectType: kmip.ObjectTypeSymmetricKey, TemplateAttribute: kmipAttributes(kmip.CryptographicAlgorithm(entity.Object3DES), 168),
			})
		},
	},
}

// variant is an operation with its own route through a protocol. It is a partial column of the guard matrix.
type variant struct {
	guards []string
	// prepare returns the protocol, with the operation in place of the requests that those guards send.
	prepare func(*site) protocol
}

func commonGuardsAnd(more ...string) []string {
	return append(more, "authentication", "revocation", "address rate limit", "subject rate limit", "context rate limit",
		"memory for a request", "audit record", "audit failure", "sealed", "standby", "diverged", "read lease")
}

var variants = map[string]variant{
	"KV version 1": {
		guards: commonGuardsAnd("roles and grants", "revoked parent token", "authorization before a large input", "decryption budget"),
		prepare: func(s *site) protocol {
			_, err := s.Engine.Secrets.CreateUnversionedStore(s.tb.Context(), s.Call(), "team/old")
			s.Check(err)
			s.owner = s.newCaller(enginetest.TenantID, applications.ApplicationSpec{
				Name: "legacy", SecretGrants: []entity.SecretGrant{{Store: "team/old", Path: "*", Read: true, Write: true}},
			}, applications.KMIPEnrollment{})
			_, err = s.Engine.Secrets.WriteSecret(s.tb.Context(), callOf(s.owner.app), secrets.Ref{Store: "team/old", Path: "a"}, []byte(`{"n":1}`), nil)
			s.Check(err)
			p := protocols["Vault"]
			p.reveal = func(s *site, c *caller) error { return s.send(c.token, "GET /v1/team/old/a", "") }
			p.large = func(s *site, c *caller) error { return s.send(c.token, "POST /v1/team/old/a", malformedBody) }
			p.create = func(s *site, c *caller, name string, _ bool) error {
				return s.send(c.token, "POST /v1/team/old/"+name, `{"n":1}`)
			}
			return p
		},
	},
	"signing objects": {
		guards: commonGuardsAnd("roles and grants", "tenant isolation", "authorization before a large input"),
		prepare: func(s *site) protocol {
			o, err := s.Engine.SigningObjects.StoreCertificate(s.tb.Context(), callOf(s.owner.app), "shared", rootCertificate(), keys.ObjectLabel{})
			s.Check(err)
			p, path := protocols["REST"], "PUT /api/v1/signing-objects/"+o.Ref.String()
			p.reveal = func(s *site, c *caller) error { return s.send(c.token, path, `{"label":"root"}`) }
			p.large = func(s *site, c *caller) error { return s.send(c.token, path, malformedBody) }
			p.create = func(s *site, c *caller, name string, rsa bool) error {
				algorithm := map[bool]string{false: "Ed25519", true: "RSA-2048"}[rsa]
				return s.send(c.token, "POST /api/v1/contexts/shared/signing-keys",
					`{"algorithm":"`+algorithm+`","protection":"host","nonce":"`+b64(fmt.Sprintf("%16.16s", name))+`"}`)
			}
			return p
		},
	},
	"ReKey": {
		guards: commonGuardsAnd("roles and grants", "tenant isolation"),
		prepare: func(s *site) protocol {
			second, err := s.Engine.KMIP.CreateObject(s.tb.Context(), callOf(s.owner.kmipApp), enginetest.KMIPKey())
			s.Check(err)
			p := protocols["KMIP"]
			p.reveal = func(s *site, c *caller) error {
				id := s.object
				s.object = second.ID // a key can be replaced only once
				return s.sendKMIP(c, &payloads.RekeyRequestPayload{UniqueIdentifier: id})
			}
			p.create = func(s *site, c *caller, _ string, _ bool) error { return p.reveal(s, c) }
			return p
		},
	},
}

var malformedBody = strings.Repeat("x", 16<<10)

func kmipAttributes(algorithm kmip.CryptographicAlgorithm, length int32) kmip.TemplateAttribute {
	return kmip.TemplateAttribute{Attribute: []kmip.Attribute{
		{AttributeName: kmip.AttributeNameCryptographicAlgorithm, AttributeValue: algorithm},
		{AttributeName: kmip.AttributeNameCryptographicLength, AttributeValue: length},
	}}
}

// site is a node that serves every protocol.
type site struct {
	*fixture

	kmipAddress      string
	sealing          chan struct{}
	standby, stopped atomic.Bool
	partitioned      atomic.Bool  // barriers fail
	versions         atomic.Int64 // added to the number of key versions that the engine sees

	owner                                 *caller // has every grant in the default tenant
	ciphertext, transitCiphertext, object string  // the owner's
}

// caller holds one party's credentials for every protocol.
type caller struct {
	app, kmipApp   *entity.Application
	token, session string
	certificate    tls.Certificate
	idle           chan net.Conn // KMIP connections for reuse
}

// siteState applies site.versions and site.partitioned.
type siteState struct {
	usecase.Store
	site *site
}

type inflatedView struct {
	usecase.View
	extra int
}

func (s siteState) View() usecase.View {
	return inflatedView{s.Store.View(), int(s.site.versions.Load())}
}

func (s siteState) Barrier(ctx context.Context) error {
	if s.site.partitioned.Load() {
		return fault.New(fault.StaleReplica, "test", "no quorum")
	}
	return s.Store.Barrier(ctx)
}

func (v inflatedView) VersionCount(tenant string) int { return v.View.VersionCount(tenant) + v.extra }

func newSite(tb testing.TB, options ...func(*engine.Config)) *site {
	tb.Helper()
	s := &site{sealing: make(chan struct{})}
	s.fixture = newUnstartedFixture(tb, append(options, func(c *engine.Config) { c.Store = siteState{c.Store, s} })...)
	s.serveProtocols(time.Hour) // RSA key generation takes unpredictable time

	ctx := tb.Context()
	s.owner = s.newTenantCaller(enginetest.TenantID, "owner")
	s.owner.session = sessionToken(alice)
	_, err := s.Engine.Transit.CreateKey(ctx, callOf(s.owner.app), transit.KeySpec{Name: "transit"})
	s.Check(err)
	native, err := s.Engine.Encryption.Encrypt(ctx, callOf(s.owner.app), &encryption.EncryptRequest{Context: "shared", Plaintext: []byte("text")})
	s.Check(err)
	transitKey, err := s.Engine.Transit.Encrypt(ctx, callOf(s.owner.app), &transit.Request{Key: "transit", Data: []byte("text")})
	s.Check(err)
	object, err := s.Engine.KMIP.CreateObject(ctx, callOf(s.owner.kmipApp), enginetest.KMIPKey())
	s.Check(err)
	s.ciphertext, s.transitCiphertext, s.object = b64(string(native.Ciphertext)), string(transitKey.Data), object.ID
	return s
}

// serveProtocols starts the server for every protocol.
func (s *site) serveProtocols(keyTimeout time.Duration) {
	s.tb.Helper()
	s.listen(func(c *server.Config) {
		c.Vault, c.KMIP = &server.VaultConfig{TransitMounts: []string{"transit"}}, &server.KMIPConfig{TLS: server.KMIPTLSConfig(c.TLS.GetCertificate)}
		c.Sealing, c.Standby = s.sealing, s.standby.Load
		c.Limits.KeyTimeout = keyTimeout
		c.Stopped = func() error {
			if s.stopped.Load() {
				return errDiverged
			}
			return nil
		}
	})
	transport := s.transport(s.tb, false)
	transport.MaxIdleConnsPerHost = 64
	s.client = &http.Client{Transport: transport}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	s.Check(err)
	s.kmipAddress = l.Addr().String()
	go func() { _ = s.server.ServeKMIP(l) }()
}

// withKeyTimeout starts a second server for the same engine and owner.
func (s *site) withKeyTimeout(timeout time.Duration) *site {
	s.tb.Helper()
	second := &site{fixture: new(*s.fixture), sealing: s.sealing, owner: new(*s.owner)}
	second.config.TLS = s.config.TLS.Clone()
	second.owner.idle = make(chan net.Conn, cap(s.owner.idle))
	second.serveProtocols(timeout)
	return second
}

func callOf(app *entity.Application) *usecase.Call {
	call := (&fixture{seed: &seed{app: app}}).appCall()
	call.Subject.Creator, call.Subject.ByCertificate = app.CreatedBy, app.CertificateOnly()
	return call
}

// newTenantCaller creates the context "shared" and the store "kv" in a tenant, and a caller with every grant there.
func (s *site) newTenantCaller(tenant, name string) *caller {
	s.tb.Helper()
	_, err := s.Engine.Contexts.CreateContext(s.tb.Context(), s.Engine.Admission.ApplianceCall("setup", tenant), contexts.ContextSpec{Name: "shared"})
	s.Check(err)
	_, err = s.Engine.Secrets.CreateSecretStore(s.tb.Context(), s.Engine.Admission.ApplianceCall("setup", tenant), "kv")
	s.Check(err)
	return s.newCaller(tenant, applications.ApplicationSpec{
		Name:          name,
		PrefixGrants:  []entity.PrefixGrant{{Encrypt: true, Decrypt: true, Manage: true, MaxKeys: 10_000}},
		SecretGrants:  []entity.SecretGrant{{Store: "kv", Path: "*", Read: true, Write: true}},
		SigningGrants: []entity.SigningGrant{{Context: "shared", MaxKeys: 10_000}},
	}, applications.KMIPEnrollment{})
}

// newNeighbor returns a caller with every grant in another tenant.
func (s *site) newNeighbor() *caller {
	s.tb.Helper()
	tenant, err := s.Engine.Tenants.CreateInitialTenant(s.tb.Context(), s.Call(), "neighbor")
	s.Check(err)
	return s.newTenantCaller(tenant.ID, "neighbor")
}

func (s *site) newCaller(tenant string, spec applications.ApplicationSpec, enrollment applications.KMIPEnrollment) *caller {
	s.tb.Helper()
	ctx, c := s.tb.Context(), &caller{idle: make(chan net.Conn, 64)}
	var err error
	c.app, err = s.Engine.Applications.CreateApplication(ctx, s.Engine.Admission.ApplianceCall("setup", tenant), spec)
	s.Check(err)
	c.token, _, err = s.issuer.IssueAccess(ctx, c.app)
	s.Check(err)
	key, request, err := certfile.NewClientKey(certfile.P256, spec.Name)
	s.Check(err)
	enrollment.Name, enrollment.CSR = spec.Name+"-kmip", request
	client, err := s.Engine.Applications.EnrollKMIPClient(ctx, s.Engine.Admission.ApplianceCall("setup", tenant), enrollment)
	s.Check(err)
	c.kmipApp = client.Application
	c.certificate, err = tls.X509KeyPair(certfile.EncodePEM(client.Certificate), key)
	s.Check(err)
	s.tb.Cleanup(func() {
		for len(c.idle) > 0 {
			(<-c.idle).Close()
		}
	})
	return c
}

// addSecrets stores n secrets with long paths.
func (s *site) addSecrets(n int) {
	for i := range n {
		ref := entity.SecretRef{Tenant: enginetest.TenantID, Store: "kv", Path: fmt.Sprintf("%0230d", i)}
		s.Apply(command.SetSecretMetadata{Secret: ref, By: s.owner.app.ID, At: enginetest.Start})
	}
}

// fetch sends an HTTP request such as "GET /path", and copies the body of a successful response to out.
func (s *site) fetch(out io.Writer, token, request, body string) error {
	method, path, _ := strings.Cut(request, " ")
	resp, err := s.client.Do(s.request(s.tb, method, path, body, withToken(token)))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode < http.StatusBadRequest {
		_, err = io.Copy(out, resp.Body)
		return err
	}
	text, err := io.ReadAll(resp.Body)
	return cmp.Or(err, fmt.Errorf("%s: %.1000s", resp.Status, text))
}

func (s *site) send(token, request, body string) error {
	return s.fetch(io.Discard, token, request, body)
}

// sendKMIP decodes only a short response, because a benchmark must not count the client's CPU time.
func (s *site) sendKMIP(c *caller, payload kmip.OperationPayload) (err error) {
	var conn net.Conn
	select {
	case conn = <-c.idle:
	default:
		if conn, err = tls.Dial("tcp", s.kmipAddress, &tls.Config{RootCAs: s.roots, Certificates: []tls.Certificate{c.certificate}}); err != nil {
			return err
		}
	}
	response, err := exchangeKMIP(conn, ttlv.MarshalTTLV(new(kmip.NewRequestMessage(kmip.V1_4, payload))))
	if err != nil {
		conn.Close()
		return err
	}
	c.idle <- conn
	if len(response) > 4<<10 {
		return nil
	}
	var message kmip.ResponseMessage
	if err := ttlv.UnmarshalTTLV(response, &message); err != nil {
		return err
	}
	return message.BatchItem[0].Err()
}

func exchangeKMIP(conn net.Conn, request []byte) ([]byte, error) {
	if _, err := conn.Write(request); err != nil {
		return nil, err
	}
	header := make([]byte, 8)
	if _, err := io.ReadFull(conn, header); err != nil {
		return nil, err
	}
	response := append(header, make([]byte, binary.BigEndian.Uint32(header[4:]))...)
	_, err := io.ReadFull(conn, response[len(header):])
	return response, err
}

// fillSlowWork takes every place in the queue for slow work until the test ends. A request that tries to start such work
// then fails with errSlowWork.
func (s *site) fillSlowWork() {
	ctx, cancel := context.WithTimeout(s.tb.Context(), time.Hour)
	var all sync.WaitGroup
	s.tb.Cleanup(func() {
		cancel()
		all.Wait()
	})
	full := make(chan struct{}, quota.SlowWork().Capacity+1)
	for range cap(full) {
		all.Go(func() {
			end, err := s.Engine.Admission.SlowWork(ctx)
			if err != nil {
				full <- struct{}{}
				return
			}
			<-ctx.Done()
			end()
		})
	}
	<-full
}

const errSlowWork = "slow work queue slots"

// fillListSlots takes every turn of the list queue until the test ends.
func (s *site) fillListSlots() {
	for range max(1, runtime.GOMAXPROCS(0)/2) {
		pacer := s.Engine.Admission.NewListPacer(s.Call())
		s.Check(pacer.Step(s.tb.Context()))
		s.tb.Cleanup(pacer.End)
	}
}

// leaveMemory takes all request memory but the given amount, until the test ends.
func (s *site) leaveMemory(t *testing.T, bytes int64) {
	t.Helper()
	waitFor(t, "the end of earlier requests", func() bool { return s.server.HeldMemory() == 0 })
	release, err := s.server.FillMemory(bytes)
	s.Check(err)
	t.Cleanup(release)
}
