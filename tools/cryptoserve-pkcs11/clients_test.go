//go:build clients

package main

import (
	"crypto/tls"
	"crypto/x509"
	goflag "flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/test/programs"
	"cryptoserve/engine/sys/certfile"
)

var searchedKeys = goflag.Int("keys", 2*firstPage, "number of keys in TestClientSearch")

func TestClientRecipes(t *testing.T) {
	h := newHost(t, startNode(t, built("cryptoserved")))
	h.certifiedKey("www", "ECDSA-P256", "serverAuth")
	h.certifiedKey("release", "RSA-2048", "codeSigning")
	h.shell(h.block("--label ssh-ca"))

	_, handshake := h.startNginx()
	noError(t, handshake(tls.VersionTLS12))
	noError(t, handshake(tls.VersionTLS13))

	h.shell("jar cf app.jar www.csr\n" + h.block("slotListIndex") + h.block("jarsigner") + `
keytool -importcert -noprompt -file issuer.pem -keystore trust.p12 -storepass changeit
jarsigner -J-Duser.language=en -verify -strict -keystore trust.p12 -storepass changeit signed.jar |
	grep 'jar verified'`)

	// ssh-keygen -L verifies the signature.
	h.shell("ssh-keygen -q -t ed25519 -N '' -f alice\n" + h.block("ssh-keygen") + `
read -r _ fingerprint _ < <(ssh-keygen -l -f ssh-ca.pub)
cryptoserve key rotate "$(cryptoserve key list | awk '/label: ssh-ca/ {print $1}')"
` + h.block("ssh-keygen") + `
ssh-keygen -L -f alice-cert.pub | grep -F "Signing CA: ECDSA $fingerprint"`)

	h.shell(`cp "$(go env GOROOT)/src/debug/pe/testdata/gcc-amd64-mingw-exec" setup.exe
` + h.block("osslsigncode") + "osslsigncode verify -CAfile issuer.pem -in signed.exe")
}

// startCluster returns three nodes, the leader first.
func startCluster(t *testing.T) []*node {
	member := func(name string) []string { return []string{"--name", name, "--cluster", programs.FreeAddress(t)} }
	first := startNode(t, built("cryptoserved"), member("node-1")...)
	owner, nodes := first.owner(), []*node{first}
	for _, name := range []string{"node-2", "node-3"} {
		code := must(owner.InviteMember(t.Context(), wire.InviteMemberRequest{})).Code
		n := launchNode(t, built("cryptoserved"), append(member(name), "--join", code)...)
		request, fingerprint := n.await("join "), n.await("fingerprint ")
		must(owner.ApproveJoin(t.Context(), request, fingerprint))
		n.url = n.await("ready ")
		nodes = append(nodes, n)
	}
	noError(t, first.Await(patience, func() bool {
		c, err := owner.Cluster(t.Context())
		leader := slices.IndexFunc(c.Members, func(m wire.ClusterMember) bool { return m.ID == c.Leader })
		if err != nil || c.Voters != 3 || c.Healthy != 3 || leader < 0 {
			return false
		}
		i := slices.IndexFunc(nodes, func(n *node) bool { return slices.Contains(n.Cmd.Args, c.Members[leader].Name) })
		nodes[0], nodes[i] = nodes[i], nodes[0]
		return true
	}))
	return nodes
}

// streamHandshakes runs four clients until stop is called. Every handshake must succeed, and continues waits for 200 more.
func streamHandshakes(t *testing.T, server *programs.Process, handshake func(uint16) error) (continues, stop func()) {
	var stream sync.WaitGroup
	var finished atomic.Int64
	var stopped atomic.Bool
	stop = sync.OnceFunc(func() {
		stopped.Store(true)
		stream.Wait()
		t.Logf("%d handshakes", finished.Load())
	})

	for _, version := range slices.Repeat([]uint16{tls.VersionTLS12, tls.VersionTLS13}, 2) {
		stream.Go(func() {
			for ; !stopped.Load(); finished.Add(1) {
				begun := time.Now()
				if err := handshake(version); err != nil {
					t.Errorf("handshake %d: %v", finished.Load(), err)
				} else if took := time.Since(begun); took > time.Second {
					t.Logf("handshake %d took %v", finished.Load(), took)
				}
			}
		})
	}

	continues = func() {
		target := finished.Load() + 200
		noError(t, server.Await(patience, func() bool { return finished.Load() > target }))
	}
	return continues, stop
}

// TestClientFailover configures only the leader's address, so that the module uses it and must learn the others.
func TestClientFailover(t *testing.T) {
	nodes := startCluster(t)
	h := newHost(t, nodes[0])
	h.certifiedKey("www", "ECDSA-P256", "serverAuth")
	nginx, handshake := h.startNginx()

	continues, stop := streamHandshakes(t, nginx, handshake)
	defer stop()
	for range 3 {
		continues()
		if h.killHelpers() == 0 {
			t.Fatal("nginx has no helper process")
		}
	}
	continues()
	noError(t, nodes[0].Stop(syscall.SIGKILL))
	continues()
	h.killHelpers() // the next ones know the other nodes only from the library
	continues()
	stop()

	h.server = nodes[1].url
	h.shell(`token=$(cryptoserve app token list signer | grep -om 1 'token_[0-9a-f]*')
cryptoserve app token revoke signer "$token" --yes`)
	for range 20 {
		if handshake(tls.VersionTLS13) == nil {
			t.Fatal("nginx signs after the revocation")
		}
	}
	if !strings.Contains(nginx.Output.String(), "cryptoserve-pkcs11: C_Sign") {
		t.Error("nginx's log does not have the cause")
	}
}

func TestClientRotation(t *testing.T) {
	h := newHost(t, startNode(t, built("cryptoserved")))
	h.certifiedKey("www", "ECDSA-P256", "serverAuth")
	oldVersion := must(h.owner.Key(t.Context(), "www")).KeyID
	k := h.loginWith(h.pin())
	labeled := func(label string) pkcs11.ObjectHandle {
		t.Helper()
		found := k.find(pkcs11.CKA_CLASS, pkcs11.CKO_PRIVATE_KEY, pkcs11.CKA_LABEL, label)
		if len(found) != 1 {
			t.Fatalf("%d keys have the label %s", len(found), label)
		}
		return found[0]
	}
	certified := func() []byte {
		return must(certfile.Certificates(must(os.ReadFile(h.path("www.pem"))), nil))[0].RawSubjectPublicKeyInfo
	}
	oldKey, oldPublic := labeled("www"), certified()
	_, handshake := h.startNginx()

	h.shell("cryptoserve key rotate www")
	newKey := labeled("www.v2")
	k.requireSigns(labeled("www"), oldPublic)
	noError(t, handshake(tls.VersionTLS13))

	h.shell(strings.SplitN(h.block("key create"), "\n", 2)[1])
	h.certify("www", "serverAuth")
	k.requireSigns(labeled("www"), certified())
	k.requireSigns(oldKey, oldPublic)
	reloaded := k.find(pkcs11.CKA_SIGN, true, pkcs11.CKA_LABEL, "www", pkcs11.CKA_ID, k.read(oldKey, pkcs11.CKA_ID))
	if !slices.Equal(reloaded, []pkcs11.ObjectHandle{oldKey}) {
		t.Errorf("the former label and the ID select %v, want %v", reloaded, oldKey)
	}
	for range 20 { // reaches the other worker too, which now searches for the key by its former label
		noError(t, handshake(tls.VersionTLS13))
	}

	// A restart would load the former certificate, and check that the key matches it.
	h.shell(`OPENSSL_CONF=$PWD/etc/nginx/openssl.cnf /usr/sbin/nginx -t -p "$PWD" -c nginx.conf -e stderr -g 'error_log stderr;'`)

	h.shell("cryptoserve key withdraw " + oldVersion + " --reason replaced --yes")
	wantCode(t, k.signECDSA(oldKey), pkcs11.CKR_KEY_HANDLE_INVALID)
	k.requireSigns(newKey, certified())
	if handshake(tls.VersionTLS13) == nil {
		t.Error("nginx signs with the withdrawn version")
	}
}

// TestClientSearch counts the requests of a login and a search, in a proxy.
func TestClientSearch(t *testing.T) {
	n := startNode(t, built("cryptoserved"))
	h := newHost(t, n)
	for i := range *searchedKeys {
		key := wire.CreateKeyRequest{Name: fmt.Sprint("key-", i), Context: "signing", Algorithm: "ECDSA-P256"}
		must(h.owner.CreateKey(t.Context(), key))
	}
	var requests atomic.Int64
	forward := httputil.NewSingleHostReverseProxy(must(url.Parse(n.url)))
	forward.Transport = &http.Transport{TLSClientConfig: trusting(n.file("ca.pem"))}
	forward.ModifyResponse = func(r *http.Response) error {
		requests.Add(1)
		r.Header.Del(wire.ServersHeader)
		return nil
	}
	proxy := httptest.NewTLSServer(forward)
	defer proxy.Close()
	h.useServer(proxy.URL, string(certfile.EncodePEM(proxy.Certificate())))

	k, label := h.open(), fmt.Sprint("key-", *searchedKeys-1)
	for name, search := range map[string][]any{"label": {pkcs11.CKA_LABEL, label}, "class": nil} {
		requests.Store(0)
		begun := time.Now()
		noError(t, k.Login(k.session, pkcs11.CKU_USER, h.pin()))
		found := k.find(append(search, pkcs11.CKA_CLASS, pkcs11.CKO_PRIVATE_KEY)...)
		wanted := func(o pkcs11.ObjectHandle) bool { return string(k.read(o, pkcs11.CKA_LABEL)) == label }
		if !slices.ContainsFunc(found, wanted) || requests.Load() > 3 {
			t.Errorf("by %s: want %s in at most 3 requests", name, label)
		}
		t.Logf("by %s: %d of %d keys, %d requests, %v", name, len(found), *searchedKeys, requests.Load(), time.Since(begun))
		noError(t, k.Logout(k.session))
	}
}

func trusting(ca string) *tls.Config {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(ca))
	return &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
}
