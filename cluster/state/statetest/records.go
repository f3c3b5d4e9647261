package statetest

import (
	"bytes"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
)

func Fill(n int, b byte) []byte { return bytes.Repeat([]byte{b}, n) }

func NewCluster() command.CreateCluster {
	return command.CreateCluster{Cluster: directory.Cluster{
		ID: "cls_0123456789abcdef", CreatedAt: 1, MasterKCV: Fill(8, 1), CACertificate: Fill(40, 2), CAKey: Fill(48, 3),
	}}
}

func NewTenant(id string) command.CreateTenant {
	return command.CreateTenant{Tenant: directory.Tenant{ID: id, Name: "name of " + id, Status: directory.Enabled, CreatedAt: 2}}
}

func Settings(revision uint32, rules ...directory.ApprovalRule) command.ChangeSettings {
	return command.ChangeSettings{Tenant: "ten-a", Settings: directory.Settings{Approvals: rules, Revision: revision}}
}

func Rule(act directory.ApprovalAction, approvers uint8) directory.ApprovalRule {
	return directory.ApprovalRule{Act: act, Approvers: approvers}
}

func NewApplication(tenant, id string, contexts ...string) command.CreateApplication {
	a := directory.Application{
		ID: id, Tenant: tenant, Name: "name of " + id, Status: directory.Enabled, KeyID: "kid", PublicKey: Fill(32, 6), CreatedAt: 3,
	}
	for _, c := range contexts {
		a.Grants = append(a.Grants, directory.Grant{Context: c, Encrypt: true, Decrypt: true})
	}
	return command.CreateApplication{Application: a}
}

func NewUser(tenant, id string) command.CreateUser {
	return command.CreateUser{User: directory.User{
		ID: id, Tenant: tenant, Name: "name of " + id, Roles: []directory.Role{directory.Owner}, Status: directory.Enabled, CreatedAt: 4,
	}}
}

func NewSession(tenant, user string, hash byte, from, to int64) command.CreateSession {
	return command.CreateSession{Session: directory.Session{
		Hash: [32]byte(Fill(32, hash)), User: user, Tenant: tenant, CreatedAt: from, ExpiresAt: to,
	}}
}

func NewRefresh(tenant, application, id string, hash byte, from, to int64) command.CreateRefresh {
	return command.CreateRefresh{Family: directory.RefreshFamily{
		ID: id, Tenant: tenant, Application: application, Hash: [32]byte(Fill(32, hash)), CreatedAt: from, ExpiresAt: to,
	}}
}

func NewInvitation(tenant, id string, hash [32]byte, from, to int64) command.CreateInvitation {
	return command.CreateInvitation{Invitation: directory.Invitation{
		ID: id, Tenant: tenant, Hash: hash, Roles: []directory.Role{directory.Developer}, CreatedBy: UserID(tenant, 1),
		CreatedAt: from, ExpiresAt: to,
	}}
}

func NewDevice(code string, hash [32]byte, from, to int64) command.CreateDevice {
	return command.CreateDevice{Device: directory.Device{
		Hash: hash, UserCode: code, State: directory.DevicePending, CreatedAt: from, ExpiresAt: to,
	}}
}

func NewPolicy(tenant, name string) command.PutPolicy {
	return command.PutPolicy{Create: true, Policy: directory.Policy{
		Tenant: tenant, Name: name, Expression: "algorithm.bits >= 128", Status: directory.Enabled, CreatedAt: 5, UpdatedAt: 5,
	}}
}

// NewRequest returns an approval request for c, created at time 100.
func NewRequest(tenant, id, requester string, required uint8, act directory.ApprovalAction, c command.Command) command.RequestApproval {
	return command.RequestApproval{Approval: directory.Approval{
		ID: id, Tenant: tenant, Act: act, Resource: "what it is about", Command: Encoded(c), Required: required, Requester: requester,
		Reason: "because", State: directory.ApprovalPending, CreatedAt: 100, ExpiresAt: ExpiryTime,
	}}
}

func NewSchedule(revision uint32) command.SetBackupSchedule {
	return command.SetBackupSchedule{Schedule: directory.BackupSchedule{EveryMinutes: 60, Target: "local", Keep: 3, Revision: revision}}
}

// ByOwner wraps c as a command that was authorized at time 50 and issued by user 1, an owner of tenant "ten-a".
func ByOwner(c command.Command, changes ...func(*command.Guarded)) command.Guarded {
	g := command.Guarded{Tenant: "ten-a", User: UserID("ten-a", 1), Session: CodeHash(1, 1), At: 50, Command: Encoded(c)}
	for _, change := range changes {
		change(&g)
	}
	return g
}
