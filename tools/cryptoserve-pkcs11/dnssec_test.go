//go:build clients

package main

import (
	"bytes"
	"encoding/base64"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

const unsignedZone = `$TTL 3600
example.test. SOA ns.example.test. admin.example.test. 1 3600 600 86400 300
example.test. NS ns.example.test.
ns.example.test. A 127.0.0.1
`

// verifyZone checks a zone file with another vendor's verifier, and requires that all its keys are HSM-protected keys
// of the appliance. It returns the keys and the signatures.
func (h debianHost) verifyZone(verifier, file string) (keys, signatures []string) {
	h.t.Helper()
	h.run(verifier + " " + file)

	zone := string(must(os.ReadFile(h.path(file))))
	stored := h.hsmKeys()
	for _, record := range regexp.MustCompile(`\sDNSKEY\s+25[67] 3 \d+ ([^;\n]+)`).FindAllStringSubmatch(zone, -1) {
		encoded := strings.Join(strings.Fields(record[1]), "")
		public := must(base64.StdEncoding.DecodeString(encoded))
		tail := public[len(public)-64:] // a P-256 point, or the end of an RSA modulus
		if !slices.ContainsFunc(stored, func(k wire.SigningObject) bool { return bytes.Contains(k.PublicKey, tail) }) {
			h.t.Errorf("the appliance does not have the zone's key %s", encoded)
		}
		keys = append(keys, encoded)
	}

	signatures = regexp.MustCompile(`RRSIG\s+\w+ \d+ .*`).FindAllString(zone, -1)
	if len(keys) == 0 || len(signatures) == 0 {
		h.t.Fatalf("want keys and signatures in the zone:\n%s", zone)
	}
	return keys, signatures
}

func TestClientBIND(t *testing.T) {
	forEachAlgorithm(t, func(h debianHost, key wire.SigningObject) {
		algorithm, flags := "ECDSAP256SHA256", ""
		if key.Algorithm == "RSA-2048" {
			algorithm, flags = "RSASHA256", "-P" // BIND would have the token verify RSA signatures
		}

		h.write("zone", unsignedZone)
		h.run(h.recipe("pkcs11-module-path") + `
dnssec-keyfromlabel -a ` + algorithm + ` -f KSK -l "pkcs11:token=signing;id=$(cat www.id)" example.test
dnssec-signzone ` + flags + ` -S -z -O full -o example.test zone`)
		h.verifyZone("ldns-verify-zone", "zone.signed")
	})
}

// newZoneSigner returns a host whose application may generate keys.
func newZoneSigner(t *testing.T, release debianRelease) debianHost {
	t.Helper()
	h := newDebianHost(t, startNode(t, built("cryptoserved")), release)
	h.shell("cryptoserve app grant signer --manage-signing signing --max-keys 20")
	h.write("zone", unsignedZone)
	return h
}

// startKnot has Knot generate keys for the zone and sign its file in place. Knot listens only on its control socket.
const startKnot = `mkdir -p /run/knot
cat >/etc/knot/knot.conf <<END
log:
  - target: stderr
    any: info
keystore:
  - id: appliance
    backend: pkcs11
    config: "pkcs11:token=signing;pin-value=$(cat "$PIN_FILE") $MODULE"
policy:
  - id: appliance
    keystore: appliance
zone:
  - domain: example.test
    file: /zone
    dnssec-signing: on
    dnssec-policy: appliance
END
knotd`

func TestClientKnot(t *testing.T) {
	h := newZoneSigner(t, debian13)
	knot := h.start(startKnot)
	h.awaitOutput(knot, "server started", 1)

	const sign, flush = "knotc -b zone-sign example.test\n", "knotc -b zone-flush example.test\n"
	h.run(sign + flush)
	keys, signatures := h.verifyZone("ldns-verify-zone", "zone")
	signsAgain := func() {
		t.Helper()
		h.run(sign + flush)
		newKeys, newSignatures := h.verifyZone("ldns-verify-zone", "zone")
		if !slices.Equal(newKeys, keys) {
			t.Fatalf("the zone has the keys %v, want %v", newKeys, keys)
		}

		if slices.ContainsFunc(newSignatures, func(s string) bool { return slices.Contains(signatures, s) }) {
			t.Fatal("Knot did not replace every signature")
		}
		signatures = newSignatures
	}

	generated := h.hsmKeys()
	h.shell("cryptoserve cluster rotate-master-key --rotate-keys --force --yes")
	for _, key := range generated {
		noError(t, knot.Await(patience, func() bool { return must(h.owner.Key(t.Context(), key.Key)).KeyID != key.KeyID }))
	}
	signsAgain()

	h.run("knotc stop")
	noError(t, knot.Await(patience, knot.Exited))
	knot = h.start(startKnot)
	h.awaitOutput(knot, "server started", 1)
	signsAgain()

	runbook := must(os.ReadFile("../../appliance/docs/runbooks/removed-node.md"))
	h.shell(string(regexp.MustCompile(`cryptoserve key versions --certified .*withdraw.*`).Find(runbook)))
	if h.start(sign).Wait() == nil {
		t.Fatal("Knot signs after the withdrawal")
	}
	h.awaitOutput(knot, "failed to load private key", 1)
}

// TestClientOpenDNSSEC uses the package's configuration and default policy, except for the size of the zone signing key.
func TestClientOpenDNSSEC(t *testing.T) {
	h := newZoneSigner(t, debian12)
	daemons := h.start(`mkdir /run/opendnssec
cd /etc/opendnssec
cp /usr/share/opendnssec/*.xml .
sed -i "s,<Module>[^<]*,<Module>$MODULE,; s,<TokenLabel>[^<]*,<TokenLabel>signing,; s,<PIN>[^<]*,<PIN>$(cat "$PIN_FILE")," conf.xml
sed -i 's/length="1024"/length="2048"/' kasp.xml
ods-enforcer-db-setup --force
ods-signerd
ods-enforcerd
ods-enforcer policy import
ods-enforcer zone add --zone example.test --input /zone --output /zone.signed
tail -f /dev/null # keeps the daemons running`)

	noError(t, daemons.Await(patience, func() bool {
		_, err := os.Stat(h.path("zone.signed"))
		return err == nil
	}))
	h.verifyZone("dnssec-verify -o example.test", "zone.signed")
}
