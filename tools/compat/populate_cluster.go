package compat

import (
	"net/http"
	"path/filepath"
	"time"
)

// Directories and files that Unpack creates beside the node's own, for releases from v3 on.
const (
	ceremonyDir = "ceremony"     // share-1.txt to share-5.txt, 3 of which recover the backup
	evidenceDir = "evidence"     // the output of 'cryptoserve audit export'
	policyFile  = "audit.policy" // the trust policy that verifies it
)

const masterKeysPath = "/api/v1/cluster/master-keys"

// masterKeys rotates the cluster's master key, gives the second tenant its own, and protects data under both.
func (m *populator) masterKeys() {
	m.command("cluster", "rotate-master-key", "--wait", "10m")
	m.do("owner", http.MethodPost, contextsPath+"/user-pii/rotate", nil)
	plaintext := b64("under a rotated master key")
	made := m.do("application", http.MethodPost, cryptoPath+"encrypt",
		object{"context": "user-pii", "plaintext": plaintext})
	m.recordDecrypt("under a rotated master key", "user-pii", "", stringAt(made, "ciphertext"), plaintext)
	for _, protection := range []string{"host", "hsm"} {
		name := "generation-2-" + protection
		m.do("owner", http.MethodPost, keysPath,
			object{"name": name, "context": "general", "algorithm": "ECDSA-P256", "protection": protection})
		m.useKey("signature", name)
	}

	m.command("cluster", "rotate-master-key", "--tenant", "acme", "--wait", "10m")
	m.do("olga", http.MethodPost, contextsPath+"/records/rotate", nil)
	made = m.do("ward", http.MethodPost, cryptoPath+"encrypt", object{"context": "records", "plaintext": plaintext})
	m.record("ciphertext", "under a tenant master key", "ward", http.MethodPost, cryptoPath+"decrypt",
		object{"context": "records", "ciphertext": made["ciphertext"]}, object{"plaintext": plaintext})

	var generations []object
	for _, g := range objectsAt(m.do("owner", http.MethodGet, masterKeysPath, nil), "generations") {
		generations = append(generations, pick(g, "generation", "kcv", "tenant", "tenant_id", "active_at"))
	}
	m.recordOnly("master key", "owner", masterKeysPath, object{"active": 2, "generations": generations})
}

// auditEvidence sets a legal hold and exports the signed audit log.
func (m *populator) auditEvidence() {
	const holds = "/api/v1/audit/holds"
	hold := m.do("owner", http.MethodPost, holds,
		object{"name": "case-17", "reason": "litigation", "from": time.Now().UTC().Add(-time.Hour).Format(time.RFC3339)})
	m.recordOnly("legal hold", "owner", holds, object{"holds": []object{pick(hold, "id", "name", "from")}})

	m.command("audit", "policy", "--out", filepath.Join(m.dir, policyFile))
	m.command("audit", "export", "--out", filepath.Join(m.dir, evidenceDir))
}

// lastWrite creates a key that is only in the write-ahead part of the Raft log when the node is killed.
func (m *populator) lastWrite() {
	m.do("owner", http.MethodPost, keysPath, object{"name": "before-crash", "context": "general", "algorithm": "HMAC-SHA256"})
	m.useKey("mac", "before-crash")
}

// recordOnly is like record, for a response whose other fields depend on timing or on the running release.
func (m *populator) recordOnly(kind, as, path string, want object) {
	m.record(kind, path, as, http.MethodGet, path, nil, want)
	m.manifest.Requests[len(m.manifest.Requests)-1].partial = true
}

// pick returns the named fields of o that are present.
func pick(o object, names ...string) object {
	picked := object{}
	for _, name := range names {
		if value, ok := o[name]; ok {
			picked[name] = value
		}
	}
	return picked
}
