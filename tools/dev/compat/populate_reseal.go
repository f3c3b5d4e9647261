package compat

import (
	"net/http"
	"strings"
)

// resealedKeys rotates the master key, and moves the first generation's data keys to the new one. The cluster settings
// follow by themselves.
func (m *populator) resealedKeys() {
	var grants []object
	derivations := []string{"salted", "deterministic"}
	for _, name := range derivations {
		m.do("owner", http.MethodPost, contextsPath, object{"name": name, "derivation": name, "rotation_days": 0})
		grants = append(grants, object{"context": name, "encrypt": true, "decrypt": true})
	}
	app := m.do("owner", http.MethodPost, applicationsPath, object{"name": "resealed", "grants": grants})
	m.manifest.Tokens["application"] = stringAt(app, "access_token")

	plaintext := b64("from before the reseal")
	for _, name := range derivations {
		encrypted := m.do("application", http.MethodPost, cryptoPath+"encrypt", object{"context": name, "plaintext": plaintext})
		m.recordDecrypt("under a resealed key, "+name, name, "", stringAt(encrypted, "ciphertext"), plaintext)
	}

	m.command("cluster", "rotate-master-key", "--yes", "--wait", "10m")
	m.rehearse(m.backUp())
	m.command("cluster", "retire-master-key", "1", "--reseal", "--yes")
	m.await("the end of the reseal", func() bool {
		return !strings.Contains(stringAt(m.do("owner", http.MethodGet, masterKeysPath, nil), "next_step"), "left to reseal")
	})
}

// resealRequest leaves the reseal of the first generation pending. The backup must hold all of its keys.
func (m *populator) resealRequest(backup string) {
	m.rehearse(backup)
	m.recordPending(m.requestApprovalAs("operator", http.MethodDelete, masterKeysPath+"/1", object{"reseal": true}))
}

func (m *populator) rehearse(backup string) {
	m.do("owner", http.MethodPost, "/api/v1/backups/"+backup+"/rehearse", object{"target": "local"})
}

// shortenedMessageKeys lowers the lifetime of a context's message keys, so the context remembers when the earlier ones
// expire.
func (m *populator) shortenedMessageKeys() {
	const name = "message-keys"
	created := m.do("owner", http.MethodPost, contextsPath, object{"name": name, "format": 4, "client_key_seconds": 300})
	m.do("owner", http.MethodPut, contextsPath+"/"+name, with(pick(created, "revision"), "client_key_seconds", 60))
}
