//go:build e2e

package vmtest

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"

	"cryptoserve/api/client"
	"cryptoserve/api/interview"
	"cryptoserve/api/wire"
	"cryptoserve/engine/record/entity"
)

const plaintext = "hello"

// connect returns a client for https://HOST:8443 whose connections go through the machine's forwarded port.
func (m *machine) connect(host string, config *tls.Config) *client.Client {
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, m.api)
	}

	c, err := client.New(client.Config{
		Server:    "https://" + net.JoinHostPort(host, "8443"),
		Transport: &http.Transport{DialContext: dial, TLSClientConfig: config, DisableKeepAlives: true},
		Timeout:   patience,
	})
	m.check(err)
	return c
}

// trusting verifies a server's name, and its chain against the appliance CA.
func trusting(ca string) *tls.Config {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(ca))
	return &tls.Config{RootCAs: roots}
}

// setupAccess is what an operator has after reading the console.
type setupAccess struct {
	code   string
	tlsKey string
	client *client.Client
	place  wire.SetupPlace
}

// awaitSetup waits for a code other than previous, and verifies the node's certificate against the console.
func (m *machine) awaitSetup(previous string) *setupAccess {
	m.t.Helper()
	shown := m.awaitConsole(setupBanner)
	for shown[3] == previous {
		shown = m.awaitConsole(setupBanner)
	}

	address, fingerprint, code := shown[1], shown[2], shown[3]
	if address != m.address {
		m.t.Errorf("the console URL has the address %s, want %s", address, m.address)
	}
	m.awaitRoot("grep -q " + code + " /dev/vcs1") // the screen

	access := &setupAccess{code: code}
	compare := func(state tls.ConnectionState) error {
		certificate := state.PeerCertificates[0]
		access.tlsKey = string(certificate.RawSubjectPublicKeyInfo)

		if got := entity.FormatFingerprint(sha256.Sum256(certificate.Raw)); got != fingerprint {
			return fmt.Errorf("the certificate's fingerprint is %s, want the console's %s", got, fingerprint)
		}
		return nil
	}
	pinned := m.connect(m.address, &tls.Config{InsecureSkipVerify: true, VerifyConnection: compare})
	access.client = pinned.WithToken(client.StaticToken(code))

	var err error
	access.place, err = access.client.SetupPlace(m.t.Context())
	m.check(err)
	return access
}

// defaults accepts every setting that setup offers, including the certificate's names and the cluster address.
func (a *setupAccess) defaults() wire.FirstRun {
	answers := interview.New()
	for _, question := range interview.Settings(a.place) {
		question.Apply(&answers, question.Default)
	}
	return answers
}

func (m *machine) setUp(access *setupAccess, answers wire.FirstRun) *wire.FirstRunRecord {
	answers.Owners = []string{"alice"}
	answers.Custodians = wire.NoCustodians

	record, err := access.client.FirstRun(m.t.Context(), answers)
	m.check(err)
	m.check(access.client.ConfirmFirstRun(m.t.Context(), record.Node))

	m.awaitServing()
	return &record
}

func (m *machine) join(access *setupAccess, member *machine, invitation string) {
	request := wire.JoinCluster{Version: 1, Code: invitation, Config: access.defaults().Config}

	m.await(func() error {
		progress, err := access.client.JoinCluster(m.t.Context(), request)
		m.check(err)
		if progress.Join == "" {
			return errors.New("the join has no ID")
		}

		member.root("cryptoserve cluster approve --timeout 10m " + progress.Join + " " + progress.Fingerprint)
		return nil
	})
	m.awaitServing()
}

// awaitReady waits for the readiness probe, without logging in to the machine.
func (m *machine) awaitReady() {
	m.t.Helper()
	m.await(func() error {
		_, err := m.run("", "curl", "--silent", "--show-error", "--fail-with-body", "--insecure", "--noproxy", "*",
			"--max-time", "60", "https://"+m.api+"/health/ready")
		return err
	})
}

// awaitServing waits until the node is ready, and both consoles have replaced the setup code.
func (m *machine) awaitServing() {
	m.t.Helper()
	m.awaitConsole(readyBanner)
	m.awaitRoot(`grep -q 'This node is set up' /dev/vcs1`)
	m.awaitReady()

	if setupCode.MatchString(m.root("cat /dev/vcs1") + m.qemu.Output.String()[m.consumed:]) {
		m.t.Error("a console shows a setup code after setup, want none")
	}
}

// application is a client on the test's host, with a value that it has encrypted.
type application struct {
	ca, tokenFile string
	ciphertext    []byte
}

func (m *machine) connectAs(app *application, host string) *client.Client {
	c := m.connect(host, trusting(app.ca))
	token, err := client.NewTokenFile(c, app.tokenFile)
	m.check(err)
	return c.WithToken(token)
}

// encrypt logs the owner in on the machine, creates an application and encrypts with it.
func (m *machine) encrypt(record *wire.FirstRunRecord) *application {
	credentials := m.root(fmt.Sprintf(`echo '%s' >ca.pem
		echo '%s' | cryptoserve login --timeout 10m --user alice --server https://%s:8443 --ca ca.pem --password-stdin >&2
		cryptoserve app create shop --timeout 10m --grant user-pii --out-dir . >/dev/null
		cat app_shop_*.json`, record.CA, record.Owners[0].Password, m.address))
	app := &application{ca: record.CA, tokenFile: m.writeFile("app.json", credentials)}

	request := wire.EncryptRequest{Context: "user-pii", Plaintext: []byte(plaintext)}
	response, err := m.connectAs(app, m.address).Encrypt(m.t.Context(), request)
	m.check(err)

	app.ciphertext = response.Ciphertext
	return app
}

// checkDecrypts decrypts once for each host that the node's certificate must cover.
func (m *machine) checkDecrypts(app *application, hosts ...string) {
	m.t.Helper()
	request := wire.DecryptRequest{Context: "user-pii", Ciphertext: app.ciphertext}

	for _, host := range hosts {
		response, err := m.connectAs(app, host).Decrypt(m.t.Context(), request)
		m.check(err)
		if string(response.Plaintext) != plaintext {
			m.t.Errorf("decryption at %s did not return the plaintext", host)
		}
	}

	_, err := m.connectAs(app, "other.example.com").Decrypt(m.t.Context(), request)
	if !errors.As(err, new(x509.HostnameError)) {
		m.t.Errorf("decryption under another name returned %v, want a certificate error", err)
	}
}
