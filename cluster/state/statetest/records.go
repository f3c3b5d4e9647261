package statetest

import (
	"bytes"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func Fill(n int, b byte) []byte { return bytes.Repeat([]byte{b}, n) }

func NewCluster() command.CreateCluster {
	return command.CreateCluster{Cluster: entity.Cluster{
		ID: "cls_0123456789abcdef", CreatedAt: 1, MasterKCV: Fill(8, 1), CACertificate: Fill(40, 2), CAKey: Fill(48, 3),
	}}
}

func NewTenant(id string) command.CreateTenant {
	return command.CreateTenant{Tenant: entity.Tenant{ID: id, Name: "name of " + id, Status: entity.Enabled, CreatedAt: 2}}
}

func Settings(revision uint32, rules ...entity.ApprovalRule) command.ChangeSettings {
	return command.ChangeSettings{Tenant: "ten-a", Settings: entity.Settings{Approvals: rules, Revision: revision}}
}

func Rule(act entity.ApprovalAction, approvers uint8) entity.ApprovalRule {
	return entity.ApprovalRule{Act: act, Approvers: approvers}
}

func NewApplication(tenant, id string, contexts ...string) command.CreateApplication {
	a := entity.Application{
		ID: id, Tenant: tenant, Name: "name of " + id, Status: entity.Enabled, KeyID: "kid", PublicKey: Fill(32, 6), CreatedAt: 3,
	}
	for _, c := range contexts {
		a.Grants = append(a.Grants, entity.Grant{Context: c, Encrypt: true, Decrypt: true})
	}
	return command.CreateApplication{Application: a}
}

func NewUser(tenant, id string) command.CreateUser {
	return command.CreateUser{User: entity.User{
		ID: id, Tenant: tenant, Name: "name of " + id, Roles: []entity.Role{entity.Owner}, Status: entity.Enabled, CreatedAt: 4,
	}}
}

func NewSession(tenant, user string, hash byte, from, to int64) command.CreateSession {
	return command.CreateSession{Session: entity.Session{
		Hash: [32]byte(Fill(32, hash)), User: user, Tenant: tenant, CreatedAt: from, ExpiresAt: to,
	}}
}

func NewRefresh(tenant, application, id string, hash byte, from, to int64) command.CreateRefresh {
	return command.CreateRefresh{Family: entity.RefreshFamily{
		ID: id, Tenant: tenant, Application: application, Hash: [32]byte(Fill(32, hash)), CreatedAt: from, ExpiresAt: to,
	}}
}

func NewInvitation(tenant, id string, hash [32]byte, from, to int64) command.CreateInvitation {
	return command.CreateInvitation{Invitation: entity.Invitation{
		ID: id, Tenant: tenant, Hash: hash, Roles: []entity.Role{entity.Developer}, CreatedBy: UserID(tenant, 1),
		CreatedAt: from, ExpiresAt: to,
	}}
}

func NewDevice(code string, hash [32]byte, from, to int64) command.CreateDevice {
	return command.CreateDevice{Device: entity.Device{
		Hash: hash, UserCode: code, State: entity.DevicePending, CreatedAt: from, ExpiresAt: to,
	}}
}

func NewPolicy(tenant, name string) command.PutPolicy {
	return command.PutPolicy{Create: true, Policy: entity.Policy{
		Tenant: tenant, Name: name, Expression: "algorithm.bits >= 128", Status: entity.Enabled, CreatedAt: 5, UpdatedAt: 5,
	}}
}

// NewRequest returns an approval request for c, created at time 100.
func NewRequest(tenant, id, requester string, required uint8, act entity.ApprovalAction, c command.Command) command.RequestApproval {
	return command.RequestApproval{Approval: entity.Approval{
		ID: id, Tenant: tenant, Act: act, Resource: "what it is about", Command: Encoded(c), Required: required, Requester: requester,
		Reason: "because", State: entity.ApprovalPending, CreatedAt: 100, ExpiresAt: ExpiryTime,
	}}
}

func NewSchedule(revision uint32) command.SetBackupSchedule {
	return command.SetBackupSchedule{Schedule: entity.BackupSchedule{EveryMinutes: 60, Target: "local", Keep: 3, Revision: revision}}
}

// ByOwner wraps c as a command that was authorized at time 50 and issued by user 1, an owner of tenant "ten-a".
func ByOwner(c command.Command, changes ...func(*command.Guarded)) command.Guarded {
	g := command.Guarded{Tenant: "ten-a", User: UserID("ten-a", 1), Session: CodeHash(1, 1), At: 50, Command: Encoded(c)}
	for _, change := range changes {
		change(&g)
	}
	return g
}
