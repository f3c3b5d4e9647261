package main

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/appliance/test/programs"
)

// patience only keeps a test from hanging.
const patience = 5 * time.Minute

// node is a development node.
type node struct {
	*programs.Process
	t        testing.TB
	dir, url string
}

func launchNode(t testing.TB, daemon string, flags ...string) *node {
	dir := filepath.Join(t.TempDir(), "node")
	cmd := exec.Command(daemon, append([]string{"dev", "--dir", dir, "--listen", programs.FreeAddress(t)}, flags...)...)
	cmd.Stdout = programs.ToLines()
	return &node{Process: programs.StartUntilCleanup(t, cmd, syscall.SIGKILL), t: t, dir: dir}
}

func startNode(t testing.TB, daemon string, flags ...string) *node {
	n := launchNode(t, daemon, flags...)
	n.url = n.await("ready ")
	return n
}

func (n *node) await(prefix string) string {
	n.t.Helper()
	rest, err := n.AwaitLine(patience, prefix)
	noError(n.t, err)
	return rest
}

func (n *node) file(name string) string {
	return strings.TrimSpace(string(must(os.ReadFile(filepath.Join(n.dir, name)))))
}

// requireSigns checks that a key signs for a public key object.
func (k *token) requireSigns(key pkcs11.ObjectHandle, publicKeyInfo []byte) {
	k.t.Helper()
	signature, err := k.sign(mech(pkcs11.CKM_ECDSA_SHA256, nil), key, []byte("message"))
	noError(k.t, err)
	if !verify(must(x509.ParsePKIXPublicKey(publicKeyInfo)), crypto.SHA256, false, []byte("message"), signature) {
		k.t.Error("the signature is invalid")
	}
}

// TestFakeAgreesWithNode uses every route of the helper, with the same expectations of the fake and of a real node.
func TestFakeAgreesWithNode(t *testing.T) {
	t.Run("fake", func(t *testing.T) { useEveryRoute(t, newSite(t, releaseLibrary, ""), testPIN) })
	t.Run("node", func(t *testing.T) {
		s := newSite(t, releaseLibrary, "")
		daemon, err := programs.Build(t.TempDir(), programs.Daemon, "-race=false")
		noError(t, err)
		n := startNode(t, daemon, "--vault")
		s.configure(n.url, []byte(n.file("ca.pem")), "timeout: "+patience.String())
		t.Run("logins", func(t *testing.T) { checkLogins(t, s.dir, n) })
		useEveryRoute(t, s, n.file("vault.token"))
	})
}

func useEveryRoute(t *testing.T, s *site, pin string) {
	k := s.open()
	want := func(found []pkcs11.ObjectHandle, handles ...pkcs11.ObjectHandle) {
		t.Helper()
		if slices.Sort(found); !slices.Equal(found, handles) {
			t.Errorf("found %v, want %v", found, handles)
		}
	}
	wantCode(t, k.Login(k.session, pkcs11.CKU_USER, testPIN+"x"), pkcs11.CKR_PIN_INCORRECT)
	noError(t, k.Login(k.session, pkcs11.CKU_USER, pin+"\n"))
	public, key := k.ecKey(pkcs11.CKA_LABEL, "new")
	k.requireSigns(key, k.read(public, pkcs11.CKA_PUBLIC_KEY_INFO))

	// crypto/x509 rejects a negative serial number.
	const negative = "\x02\x02\x80\xc8"
	c := certificate("test")
	stored, err := k.store(bytes.Replace(c.Raw, []byte("\x02\x02\x00\xc8"), []byte(negative), 1),
		pkcs11.CKA_ID, "\x00\xff")
	noError(t, err)
	noError(t, k.SetAttributeValue(k.session, key, attrs(pkcs11.CKA_ID, "\x00\xff", pkcs11.CKA_LABEL, "schlüssel")))
	want(k.find(pkcs11.CKA_ID, "\x00\xff"), key, stored)
	want(k.find(pkcs11.CKA_CLASS, pkcs11.CKO_PRIVATE_KEY, pkcs11.CKA_LABEL, "schlüssel"), key)
	want(k.find(pkcs11.CKA_LABEL, "new"))
	want(k.find(pkcs11.CKA_SUBJECT, c.RawSubject), stored)
	want(k.find(pkcs11.CKA_ISSUER, c.RawIssuer, pkcs11.CKA_SERIAL_NUMBER, negative), stored)

	for _, o := range []pkcs11.ObjectHandle{stored, public, key} {
		noError(t, k.DestroyObject(k.session, o))
	}
	want(k.find())
}
