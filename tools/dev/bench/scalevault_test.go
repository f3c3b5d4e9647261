package bench

import (
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// startRaftVault starts Vault on loopback with TLS, Raft storage, the file audit device, transit, KV version 2 and
// AppRole. A development server, as in startVault, would keep its writes in memory.
func (s *bench) startRaftVault(b *testing.B) *scaleNode {
	n := &scaleNode{dir: s.folder(b, "raft-vault")}
	cmd := exec.Command(s.vault, "server", "-log-level=warn", "-config="+writeVaultConfig(b, n.dir))
	cmd.Env = []string{"HOME=" + n.dir, "DBUS_SESSION_BUS_ADDRESS=disabled:"} // without the user's own Vault settings
	var err error
	n.server, err = startCommand(b.Context(), "vault", n.dir, cmd, "Api Address: https://")
	fatalIf(b, err)
	b.Cleanup(n.kill)

	var initialized struct {
		Keys  []string
		Token string `json:"root_token"`
	}
	fatalIf(b, n.call("", "/v1/sys/init", object{"secret_shares": 1, "secret_threshold": 1}, &initialized))
	fatalIf(b, n.call("", "/v1/sys/unseal", object{"key": initialized.Keys[0]}, nil))
	n.token, n.sendsChunks = initialized.Token, true
	eventually(b, func() error { return n.call("", "/v1/sys/health", nil, nil) })
	for path, body := range map[string]object{
		"mounts/transit": {"type": "transit"},
		"mounts/secret":  {"type": "kv-v2"},
		"auth/approle":   {"type": "approle"},
		"audit/file":     {"type": "file", "options": object{"file_path": filepath.Join(n.dir, "audit.log")}},
	} {
		fatalIf(b, n.call(n.token, "/v1/sys/"+path, body, nil))
	}
	for i := range loginRoles {
		role := fmt.Sprintf("role-%d", i)
		fatalIf(b, n.call(n.token, "/v1/auth/approle/role/"+role, object{"role_id": role, "token_ttl": "1h"}, nil))
		var issued struct{ Data object }
		fatalIf(b, n.call(n.token, "/v1/auth/approle/role/"+role+"/secret-id", object{}, &issued))
		n.logins = append(n.logins, object{"role_id": role, "secret_id": issued.Data["secret_id"]})
	}
	// A new KV mount rejects requests for a moment.
	eventually(b, func() error { return n.call(n.token, secretWrite.path+templateName, secretWrite.body, nil) })
	return n
}

// writeVaultConfig writes a certificate, its key and a configuration to dir, and returns the configuration's path.
func writeVaultConfig(b *testing.B, dir string) string {
	write := func(name string, content []byte) string {
		path := filepath.Join(dir, name)
		fatalIf(b, os.WriteFile(path, content, 0o600))
		return path
	}
	certificate, err := selfSigned(filepath.Join(dir, "ca.pem"))
	fatalIf(b, err)
	key, err := x509.MarshalPKCS8PrivateKey(certificate.PrivateKey)
	fatalIf(b, err)
	address, peers := freeAddress(b), freeAddress(b)
	config, err := json.Marshal(object{
		"api_addr": "https://" + address, "cluster_addr": "https://" + peers, "disable_mlock": true,
		"storage": object{"raft": object{"path": dir, "node_id": "bench", "performance_multiplier": "1"}},
		"listener": object{"tcp": object{
			"address": address, "cluster_address": peers,
			"tls_cert_file": filepath.Join(dir, "ca.pem"),
			"tls_key_file":  write("key.pem", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})),
		}},
	})
	fatalIf(b, err)
	return write("config.json", config)
}
