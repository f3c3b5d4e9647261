package compat

import "net/http"

// deletions creates the records that outlive a deleted secret store and a destroyed HSM-protected key. The second kind
// remains until every member has confirmed it, so the standby must be stopped.
func (m *populator) deletions() {
	m.do("owner", http.MethodPost, storesPath, object{"name": "deleted"})
	m.do("owner", http.MethodDelete, storesPath+"/deleted", nil)
	m.destroyKeyVersion("destroyed-hsm", "hsm")
}

// destroyKeyVersion creates and rotates a named key, and destroys its first version.
func (m *populator) destroyKeyVersion(name, protection string) {
	path := keysPath + "/" + name
	m.do("owner", http.MethodPost, keysPath,
		object{"name": name, "context": "general", "algorithm": "ECDSA-P256", "protection": protection})
	m.do("owner", http.MethodPost, path+"/rotate", nil)
	for _, v := range objectsAt(m.do("owner", http.MethodGet, path+"/versions", nil), "versions") {
		if version := "/api/v1/key-versions/" + stringAt(v, "key_id"); v["version"] == 1.0 {
			m.do("owner", http.MethodPost, version+"/destroy", object{"reason": "of a release", "wait_days": 0})
			m.await("the destruction of a key", func() bool { return m.do("owner", http.MethodGet, version, nil)["state"] == "destroyed" })
		}
	}
}

// pendingRequests starts a key import, a join and a device login. They expire within minutes, so they are created late.
func (m *populator) pendingRequests() {
	m.do("owner", http.MethodPost, keyImportsPath, object{})
	m.do("owner", http.MethodPost, joinInvitationsPath, object{})

	device := m.do("", http.MethodPost, "/api/v1/auth/device", object{"client": "laptop"})
	m.do("admin", http.MethodPost, "/api/v1/auth/device/decide", object{"user_code": device["user_code"], "approve": true})
	m.record("credential", "device login", "", http.MethodPost, "/api/v1/auth/device/token", pick(device, "device_code"),
		object{"user": object{"name": "user-admin"}})
}
