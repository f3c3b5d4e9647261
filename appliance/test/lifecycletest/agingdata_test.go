//go:build lifecycle && aging

package lifecycletest

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"cryptoserve/api/client"
	"cryptoserve/api/evidence"
	"cryptoserve/api/wire"
	"cryptoserve/engine/audit"
)

const (
	scheduledContext = "invoices"  // rotates monthly
	namedKeyContext  = "documents" // holds monthlyKeys
)

var (
	invoice = []byte("an invoice from the first day")

	monthlyKeys = []wire.CreateKeyRequest{
		{Name: "signing", Context: namedKeyContext, Algorithm: "ECDSA-P256", Protection: "host"},
		{Name: "hsm-signing", Context: namedKeyContext, Algorithm: "ECDSA-P256", Protection: "hsm"},
		{Name: "mac", Context: namedKeyContext, Algorithm: "HMAC-SHA256", Protection: "host"},
		{Name: "hpke", Context: namedKeyContext, Algorithm: "HPKE-P256-SHA256-AES256GCM", Protection: "host"},
	}
)

// obtain returns the response to a request that the operator makes.
func obtain[T any](a *aging, what string, call func(*client.Client) (T, error)) (response T) {
	a.t.Helper()
	a.operator(what, func(c *client.Client) (err error) {
		response, err = call(c)
		return err
	})
	return response
}

// holdOutput keeps the result of an operation that the application requests on the first day.
func holdOutput[T any](a *aging, name string, produce func(*node) (T, error), use func(*node, T) error) {
	var output T
	a.eventually("create the "+name, func() (err error) {
		output, err = produce(a.entryNode())
		return err
	})
	a.hold(&holding{name: name, restorable: true, use: func(n *node) error { return use(n, output) }})
}

func (a *aging) app(n *node) *client.Client { return n.client.WithToken(client.StaticToken(a.token)) }

// holdData creates the keys and keeps their outputs. Like most clients, it does not record which key version it used.
func (a *aging) holdData() {
	contexts := []wire.CreateContextRequest{{Name: scheduledContext, RotationDays: new(28)}, {Name: namedKeyContext}}
	for _, request := range contexts {
		a.operator("create a context", func(c *client.Client) error {
			return ignore(errOf(c.CreateContext(a.ctx, request)), "conflict")
		})
	}
	for _, request := range monthlyKeys {
		a.operator("create a key", func(c *client.Client) error {
			return ignore(errOf(c.CreateKey(a.ctx, request)), "conflict")
		})
	}

	a.applicationID = a.createApplication(nil).Application.ID
	a.token = obtain(a, "issue a token", func(c *client.Client) (wire.IssuedOpaqueToken, error) {
		return c.IssueOpaqueToken(a.ctx, a.applicationID, wire.IssueOpaqueTokenRequest{})
	}).Token

	a.holdCiphertexts()
	a.holdSignature("signature", wire.SignRequest{Key: "signing", Message: invoice})
	a.holdSignature("JWS", wire.SignRequest{Key: "signing", Message: invoice, SignatureFormat: "jws"})
	a.holdHSMSignature()
	a.holdMAC()
}

func (a *aging) createApplication(key *wire.NewClientKey) wire.IssuedApplication {
	return obtain(a, "create an application", func(c *client.Client) (wire.IssuedApplication, error) {
		return c.CreateApplication(a.ctx, wire.CreateApplicationRequest{
			Name:      a.uniqueName("app"),
			ClientKey: key,
			Grants: []wire.Grant{
				{Context: scheduledContext, Encrypt: true, Decrypt: true},
				{Context: namedKeyContext, Encrypt: true, Decrypt: true},
			},
			PrefixGrants: []wire.PrefixGrant{{Pattern: transitKey + "*", Encrypt: true, Decrypt: true, Manage: true, MaxKeys: 2}},
		})
	})
}

func (a *aging) holdCiphertexts() {
	holdOutput(a, "context's ciphertext", func(n *node) (wire.EncryptResponse, error) {
		return a.app(n).Encrypt(a.ctx, wire.EncryptRequest{Context: scheduledContext, Plaintext: invoice})
	}, func(n *node, kept wire.EncryptResponse) error {
		got, err := a.app(n).Decrypt(a.ctx, wire.DecryptRequest{Context: scheduledContext, Ciphertext: kept.Ciphertext})
		return wantInvoice(got.Plaintext, err)
	})

	holdOutput(a, "HPKE ciphertext", func(n *node) (wire.KeyEncryptResponse, error) {
		return a.app(n).EncryptWithKey(a.ctx, wire.KeyEncryptRequest{Key: "hpke", Plaintext: invoice})
	}, func(n *node, kept wire.KeyEncryptResponse) error {
		got, err := a.app(n).DecryptWithKey(a.ctx, wire.KeyDecryptRequest{Key: "hpke", Ciphertext: kept.Ciphertext})
		return wantInvoice(got.Plaintext, err)
	})

	holdOutput(a, "transit ciphertext", func(n *node) (vaultData, error) {
		return a.vaultAs(n, a.token, "transit/encrypt/"+transitKey, map[string]any{"plaintext": invoice})
	}, func(n *node, kept vaultData) error {
		got, err := a.vaultAs(n, a.token, "transit/decrypt/"+transitKey, map[string]any{"ciphertext": kept.Ciphertext})
		return wantInvoice(got.Plaintext, err)
	})

	lookUp := func(n *node) (vaultData, error) {
		body := map[string]any{"plaintext": invoice, "context": []byte("invoice"), "convergent_encryption": true}
		return a.vaultAs(n, a.token, "transit/encrypt/"+transitKey+"-convergent", body)
	}
	holdOutput(a, "convergent ciphertext", lookUp, func(n *node, kept vaultData) error {
		got, err := lookUp(n)
		if err == nil && got.Ciphertext != kept.Ciphertext {
			return errors.New("another ciphertext")
		}
		return err
	})
}

func (a *aging) holdSignature(name string, request wire.SignRequest) {
	holdOutput(a, name, func(n *node) (wire.SignResponse, error) {
		return a.app(n).Sign(a.ctx, request)
	}, func(n *node, kept wire.SignResponse) error {
		verify := wire.VerifyRequest{SignRequest: request, Signature: kept.Signature, JWS: kept.JWS}
		return wantValid(a.app(n).Verify(a.ctx, verify))
	})
}

// holdHSMSignature keeps a signature whose key gets more versions than a search may try in an HSM.
func (a *aging) holdHSMSignature() {
	request := wire.SignRequest{Key: "hsm-signing", Message: invoice}
	holdOutput(a, "HSM signature", func(n *node) (wire.SignResponse, error) {
		return a.app(n).Sign(a.ctx, request)
	}, func(n *node, kept wire.SignResponse) error {
		verify := wire.VerifyRequest{SignRequest: request, Signature: kept.Signature}
		got, err := a.app(n).Verify(a.ctx, verify)
		if hasCode(err, "key-state") && strings.Contains(err.Error(), "select the version") {
			verify.KeyID = kept.KeyID
			got, err = a.app(n).Verify(a.ctx, verify)
		}
		return wantValid(got, err)
	})
}

func (a *aging) holdMAC() {
	request := wire.MACRequest{Key: "mac", Message: invoice}
	holdOutput(a, "MAC", func(n *node) (wire.MACResponse, error) {
		return a.app(n).MAC(a.ctx, request)
	}, func(n *node, kept wire.MACResponse) error {
		return wantValid(a.app(n).VerifyMAC(a.ctx, wire.MACVerifyRequest{MACRequest: request, MAC: kept.MAC}))
	})
}

func wantInvoice(plaintext []byte, err error) error {
	if err == nil && !bytes.Equal(plaintext, invoice) {
		return errors.New("another plaintext")
	}
	return err
}

func wantValid(response wire.VerifyResponse, err error) error {
	if err == nil && !response.Valid {
		return errors.New(`the verdict "not valid"`)
	}
	return err
}

// holdEvidence keeps an audit export, which must verify under every later trust policy.
func (a *aging) holdEvidence() {
	var dir string
	verify := func(c *client.Client) error {
		policy, err := c.AuditPolicy(a.ctx)
		if err != nil {
			return err
		}

		report, err := evidence.Verify(dir, evidence.Check{Policy: policy})
		switch {
		case err != nil:
			return err
		case report.Verdict == audit.Verified:
			return nil
		case report.Verdict == audit.Incomplete: // a cosigner may be slow
			return pending("%s", report)
		}
		return fmt.Errorf("the report %s", report)
	}

	a.operator("export the audit logs", func(c *client.Client) error {
		dir = filepath.Join(a.dir, a.uniqueName("evidence"))
		if _, err := evidence.Write(a.ctx, c, dir, evidence.Export{}); err != nil {
			return err
		}
		return verify(c)
	})
	a.hold(&holding{name: "audit export", use: func(n *node) error { return a.withSession(n, operatorTenant, verify) }})
}

// keepBackup creates a backup, and returns the path of a copy that retention does not delete.
func (a *aging) keepBackup() string {
	backUp(a.world)
	original := a.backups[0].file
	kept := filepath.Join(a.t.TempDir(), filepath.Base(original))
	a.must(os.WriteFile(kept, []byte(a.read(original)), 0o600))
	return kept
}

// checkBackup replaces the cluster with one that is restored from a backup and today's HSM.
func (a *aging) checkBackup(file string) {
	a.logf("restore the first day's backup")
	a.halt(syscall.SIGTERM, a.members...)
	n := a.newNode()
	a.setClocks(a.elapsed(), n)
	a.cloneHSM(a.anyNode().dir, n.dir)

	a.members = []*node{n}
	a.succeed(a.launch(n, "", "restore", "--config", n.config, file))
	a.startAll()

	a.holdings = filter(a.holdings, func(h *holding) bool { return h.restorable })
	a.checkHoldings(n)
}
