//go:build clients

package main

import (
	"crypto/tls"
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/appliance/test/programs"
)

// forEachAlgorithm runs a test on a Debian 13 host with the certified key www.
func forEachAlgorithm(t *testing.T, test func(h debianHost, key wire.SigningObject)) {
	for _, algorithm := range []string{"ECDSA-P256", "RSA-2048"} {
		t.Run(algorithm, func(t *testing.T) {
			h := newDebianHost(t, startNode(t, built("cryptoserved")), debian13)
			h.certifiedKey("www", algorithm, "serverAuth,clientAuth")
			test(h, h.hsmKeys()[0])
		})
	}
}

// hsmKeys returns the token's private keys as the API lists them, and requires that all are HSM-protected.
func (h *host) hsmKeys() (keys []wire.SigningObject) {
	h.t.Helper()
	ca := must(os.ReadFile(h.path("ca.pem")))
	api := must(client.New(client.Config{Server: h.server, CA: ca, Token: client.StaticToken(h.pin())}))

	for key, err := range api.AllSigningObjects(h.t.Context(), "signing", client.ObjectFilter{Class: classPrivate}, nil) {
		noError(h.t, err)
		if key.Protection != "hsm" {
			h.t.Fatalf("the key %s has the protection %q, want hsm", key.Key, key.Protection)
		}
		keys = append(keys, key)
	}
	return keys
}

func TestClientProvider(t *testing.T) {
	forEachAlgorithm(t, func(h debianHost, key wire.SigningObject) {
		h.write("message.txt", "message")
		h.run(h.recipe("pkcs11-module-path") + h.recipe("openssl dgst"))

		h.write("public.der", string(key.PublicKey))
		h.shell("openssl dgst -sha256 -verify public.der -signature message.sig message.txt")
	})
}

// TestClientHAProxy starts with only the leader's address, so that the module uses it and must learn the others.
func TestClientHAProxy(t *testing.T) {
	nodes := startCluster(t)
	h := newDebianHost(t, nodes[0], debian13)
	h.certifiedKey("www", "ECDSA-P256", "serverAuth")
	oldVersion := h.hsmKeys()[0].KeyID

	address := programs.FreeAddress(t)
	installKey := h.recipe("pkcs11-module-path") + h.recipe("openssl pkey -in")
	h.run("systemctl() { :; }\n" + installKey + h.recipe("frontend", ":443", address))
	haproxy, reload := h.startHAProxy()
	handshake := h.tlsClient(haproxy, address)

	continues, stop := streamHandshakes(t, haproxy, handshake)
	defer stop()
	continues()
	reload()
	continues()
	noError(t, nodes[0].Stop(syscall.SIGKILL))
	continues()

	// A reload executes the program again, which then knows only the configured nodes.
	h.useServer(nodes[0].url+", "+nodes[1].url+", "+nodes[2].url, nodes[0].file("ca.pem"))
	h.server = nodes[1].url

	// The installed key reference survives a renewal, which moves the label.
	h.shell("cryptoserve key rotate www\n" + strings.SplitN(h.block("key create"), "\n", 2)[1])
	h.certify("www", "serverAuth")
	reload()
	continues()

	h.run(installKey)
	reload()
	h.shell("cryptoserve key withdraw " + oldVersion + " --reason renewed --yes")
	continues()
	stop()

	h.shell("cryptoserve app disable signer --yes")
	if handshake(tls.VersionTLS13) == nil {
		t.Error("HAProxy signs for a disabled application")
	}
}

// startHAProxy takes the place of systemd. A reload returns when the former worker has exited.
func (h debianHost) startHAProxy() (haproxy *programs.Process, reload func()) {
	h.t.Helper()
	haproxy = h.start(`mkdir /run/haproxy
set -a
. /etc/default/haproxy
haproxy -Ws -f /etc/haproxy/haproxy.cfg -S /run/haproxy-master.sock`)
	h.awaitOutput(haproxy, "Loading success", 1)
	h.awaitChroot(haproxy)

	reloads := 0
	return haproxy, func() {
		h.t.Helper()
		must(fmt.Fprintln(h.dial(haproxy, "run/haproxy-master.sock"), "reload"))
		reloads++

		h.awaitOutput(haproxy, "Loading success", reloads+1)
		h.awaitOutput(haproxy, "exited with code 0", reloads)
		h.awaitChroot(haproxy)
	}
}

// awaitChroot waits until the newest worker is in the chroot of Debian's configuration.
func (h debianHost) awaitChroot(haproxy *programs.Process) {
	h.t.Helper()
	workers := regexp.MustCompile(`New worker \((\d+)\)`).FindAllStringSubmatch(haproxy.Output.String(), -1)
	newest := workers[len(workers)-1][1]
	proc := fmt.Sprintf("/proc/%d/root%s/proc", haproxy.Cmd.Process.Pid, h.dir)
	want := must(os.Stat(h.path("var/lib/haproxy")))

	noError(h.t, haproxy.Await(patience, func() bool {
		root, err := os.Stat(proc + "/" + newest + "/root")
		return err == nil && os.SameFile(root, want)
	}))
}
