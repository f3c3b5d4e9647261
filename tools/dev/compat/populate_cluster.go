package compat

import (
	"crypto/rand"
	"errors"
	"net/http"
	"path/filepath"
	"time"
)

// Additional directories and files in the node archive of releases from v3 on.
const (
	ceremonyDir = "ceremony"     // custodian shares 1 to 5; any 3 recover the backup
	evidenceDir = "evidence"     // the output of 'cryptoserve audit export'
	policyFile  = "audit.policy" // the trust policy that verifies the export
)

// Additional directories and files from v4 on.
const (
	packDir           = "pack"        // the output of 'cryptoserve audit report'
	tenantFile        = "tenant.yaml" // the output of 'cryptoserve export'
	standbyDir        = "second-site" // the files of a standby, which lacks the last writes
	standbyConfigFile = standbyDir + "/" + configFile
)

// backupDir is the backup target "local". From v5 on, it also holds the audit archive of the node and its standby.
const backupDir = "backups"

const (
	masterKeysPath      = "/api/v1/cluster/master-keys"
	clusterSettingsPath = "/api/v1/cluster/settings"
)

// masterKeys rotates the cluster's master key, gives the second tenant a master key of its own, and encrypts data under
// both new master keys.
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

// auditEvidence sets a legal hold and exports the signed audit log, alone and as an evidence pack.
func (m *populator) auditEvidence() {
	const holds = "/api/v1/audit/holds"
	hold := m.do("owner", http.MethodPost, holds,
		object{"name": "case-17", "reason": "litigation", "from": time.Now().UTC().Add(-time.Hour).Format(time.RFC3339)})
	m.recordOnly("legal hold", "owner", holds, object{"holds": []object{pick(hold, "id", "name", "from")}})

	m.command("audit", "policy", "--out", filepath.Join(m.dir, policyFile))
	m.command("audit", "export", "--out", filepath.Join(m.dir, evidenceDir))
	m.command("audit", "report", "--out", filepath.Join(m.dir, packDir))
	m.awaitAuditArchive()
}

// awaitAuditArchive waits until the release itself verifies the audit archive. Nodes add to it once a minute.
func (m *populator) awaitAuditArchive() {
	var last error
	m.await("a complete audit archive", func() bool {
		time.Sleep(time.Second) // leave CPU time for the nodes
		last = m.daemon(m.ctx, "audit", "verify-archive", filepath.Join(m.dir, backupDir), "--policy", filepath.Join(m.dir, policyFile))
		return last == nil
	})
	m.err = errors.Join(m.err, last)
}

// clusterSettings stores a secret, a limit and a quota, and enables the audit archive. The owner created the second
// operator, so only that operator's changes need approval.
func (m *populator) clusterSettings() {
	m.login("operator", "user-operator", password)
	m.changeSettings(object{
		"audit": object{"archive": "local"}, "metrics": object{"token": rand.Text() + rand.Text()},
		"limits": object{"secret_bytes": 512 << 10},
	}, "owner")
	change := m.changeSettings(object{"quotas": object{"contexts_per_tenant": 5000}}, "operator")
	m.do("owner", http.MethodPost, clusterSettingsPath+"/approve", with(pick(change, "request"), "confirm", true))
}

func (m *populator) changeSettings(values object, as string) object {
	return m.do(as, http.MethodPatch, clusterSettingsPath, object{"set": values, "confirm": true})
}

// acceptedFinding accepts that the owner can act without the second operator.
func (m *populator) acceptedFinding() {
	finding := object{"code": "dual-control-off"}
	m.do("owner", http.MethodPost, "/api/v1/cluster/accept-finding", finding)
	m.recordOnly("accepted finding", "owner", "/api/v1/cluster", object{"health": object{"accepted": []object{finding}}})
}

// settingsRequest leaves a change of the cluster settings pending. Its approval decrypts the stored secrets.
func (m *populator) settingsRequest() {
	change := m.changeSettings(object{"limits": object{"streams": 99}}, "operator")
	shown := m.do("owner", http.MethodGet, clusterSettingsPath, nil)
	m.recordOnly("cluster settings", "owner", clusterSettingsPath, pick(shown, "revision", "values", "changed_by", "changed_at", "request"))
	m.record("cluster settings", "approved", "owner", http.MethodPost, clusterSettingsPath+"/approve",
		with(pick(change, "request"), "confirm", true), object{"revision": 3})
	m.last().partial = true
}

// lastWrite creates a key shortly before the node is killed, so that the key is stored only in the write-ahead part of the
// Raft log.
func (m *populator) lastWrite() {
	m.do("owner", http.MethodPost, keysPath, object{"name": "before-crash", "context": "general", "algorithm": "HMAC-SHA256"})
	m.useKey("mac", "before-crash")
}

// recordOnly records a GET request like record, but only the fields in want are ever compared. Use it if the other
// response fields depend on timing or on the running release.
func (m *populator) recordOnly(kind, as, path string, want object) {
	m.record(kind, path, as, http.MethodGet, path, nil, want)
	m.last().partial = true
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
