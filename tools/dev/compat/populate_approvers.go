package compat

import (
	"net/http"
	"slices"
)

const (
	dualControlPath     = "/api/v1/cluster/dual-control"
	clusterRequestsPath = "/api/v1/cluster/requests"
)

// approvers enables dual control with recorded approvers, replaces one, and leaves a request for each kind of change.
func (m *populator) approvers() {
	for _, name := range []string{"second", "third", "revoked", "successor", "nominee"} {
		invitation := m.do("owner", http.MethodPost, invitationsPath, object{"roles": []string{"operator"}})
		m.manifest.Tokens[name] = m.accept(stringAt(invitation, "code"), name)
	}
	enable := object{"action": "enable", "users": []string{m.userID("owner"), "second", "third", "revoked"}}
	m.do("owner", http.MethodPost, dualControlPath, enable)
	m.do("owner", http.MethodPost, usersPath+"/"+m.userID("revoked")+"/disable", nil)

	// Two independent users record the successor, and so vouch for that account.
	succession := object{"action": "add", "users": []string{"successor"}}
	m.requestApproval(dualControlPath, succession)
	m.do("second", http.MethodPost, dualControlPath, succession)

	add := object{"action": "add", "users": []string{"nominee"}}
	m.requestApproval(dualControlPath, add)
	m.requestApproval(dualControlPath, object{"action": "remove", "users": []string{"third"}})
	m.requestApproval(dualControlPath, object{"action": "disable"})

	m.record("dual control", "approver added", "second", http.MethodPost, dualControlPath, add,
		object{"mode": "recorded", "approvers": []string{"nominee", "second", "successor", "third"}})
	m.last().partial = true
}

// backupRequests leaves a rejected restore, a pending restore and a pending dismissal of a backup with unseen writes.
func (m *populator) backupRequests(backup string) {
	path := "/api/v1/backups/" + backup
	rejected := m.requestApproval(path+"/restore", object{"reason": "a drill"})
	m.do("second", http.MethodPost, clusterRequestsPath+"/reject", object{"request": rejected["id"]})

	m.recordPending(m.requestApproval(path+"/restore", object{
		"reason": "a drill", "new_cluster": true, "force": true, "ignore_problems": true, "use_backup_keys": []string{"all"},
	}))

	dismissal := object{"reason": "of a release"}
	m.recordPending(m.requestApproval(path+"/dismiss", dismissal))
	m.record("dual control", "backup dismissed", "second", http.MethodPost, path+"/dismiss", dismissal, nil)
	m.last().partial = true
}

// requestApproval sends a request of the owner that needs a second approver, and returns its entry in the queue.
func (m *populator) requestApproval(path string, body object) object {
	return m.requestApprovalAs("owner", http.MethodPost, path, body)
}

func (m *populator) requestApprovalAs(as, method, path string, body object) object {
	queue := func() []object { return objectsAt(m.do("owner", http.MethodGet, clusterRequestsPath, nil), "requests") }
	before := queue()
	response, _ := m.send(as, method, path, body)

	for _, entry := range queue() {
		if !slices.ContainsFunc(before, func(old object) bool { return old["id"] == entry["id"] }) {
			return entry
		}
	}
	m.fail("%s queued no request: %v", path, response)
	return object{}
}

func (m *populator) recordPending(entry object) {
	want := pick(entry, "id", "kind", "resource", "requester", "expires_at", "restore")
	m.recordOnly("dual control", "owner", clusterRequestsPath, object{"requests": []object{want}})
}
