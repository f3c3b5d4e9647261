//go:build clients

package main

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/test/programs"
	"cryptoserve/engine/sys/certfile"
)

// Both programs search for the public key or the certificate before they ask for the PIN.
const addTokenFile = "echo 'token_file: pkcs11.pin' >>/etc/cryptoserve/pkcs11.yaml"

// TestClientOpenVPN authenticates a client to a server that does not use the module. Neither has a network device.
func TestClientOpenVPN(t *testing.T) {
	forEachAlgorithm(t, func(h debianHost, _ wire.SigningObject) {
		h.run(addTokenFile)
		const openvpn = "openvpn --dev null --ca issuer.pem --tls-exit --verb 3"
		port := fmt.Sprint(must(programs.FreePorts(1)))

		server := h.start(`openssl req -x509 -newkey ed25519 -nodes -subj /CN=server -CA issuer.pem -CAkey issuer.key \
	-keyout server.key -out server.pem
` + openvpn + ` --tls-server --proto tcp-server --local 127.0.0.1 --lport ` + port + ` \
	--dh none --cert server.pem --key server.key`)
		h.awaitOutput(server, "Listening for incoming TCP connection", 1)

		peer := h.start(`id=$(openvpn --show-pkcs11-ids "$MODULE" | sed -n '/CN=www/,/Serialized/s/.*Serialized id: *//p')
` + openvpn + ` --tls-client --proto tcp-client --remote 127.0.0.1 ` + port + ` --nobind \
	--pkcs11-providers "$MODULE" --pkcs11-id "$id" --management /run/openvpn.sock unix --management-query-passwords`)
		management := h.dial(peer, "run/openvpn.sock")
		for lines := bufio.NewScanner(management); !strings.HasPrefix(lines.Text(), ">PASSWORD:Need 'signing token'"); {
			if !lines.Scan() {
				h.t.Fatalf("OpenVPN did not ask for the PIN: %v\n%s", lines.Err(), peer.Output)
			}
		}
		must(fmt.Fprintln(management, `password "signing token"`, h.pin()))

		h.awaitOutput(peer, "Initialization Sequence Completed", 1)
		h.awaitOutput(server, "[www.example.com] Peer Connection Initiated", 1)
	})
}

func TestClientStrongSwan(t *testing.T) {
	forEachAlgorithm(t, func(h debianHost, key wire.SigningObject) {
		h.run(addTokenFile)
		h.run(fmt.Sprintf(`cat >/etc/strongswan.d/cryptoserve.conf <<END
libstrongswan { plugins { pkcs11 { modules { cryptoserve {
	path = $MODULE
} } } } }
END
pki --self --keyid %[1]x --dn CN=vpn --ca --outform pem <"$PIN_FILE" >vpn.pem
pki --issue --cakeyid %[1]x --cacert vpn.pem --type priv --in issuer.key --dn CN=peer --outform pem <"$PIN_FILE" >peer.pem`,
			key.ID))

		h.shell("openssl verify -check_ss_sig -CAfile vpn.pem peer.pem")
		ca := must(certfile.Certificates(must(os.ReadFile(h.path("vpn.pem"))), nil))[0]
		if !bytes.Equal(ca.RawSubjectPublicKeyInfo, key.PublicKey) {
			h.t.Error("the CA certificate does not have the appliance's key")
		}
	})
}
