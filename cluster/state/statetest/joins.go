package statetest

import (
	"crypto/sha256"
	"fmt"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func JoinCodeID(n int) string { return fmt.Sprintf("joincode_%016d", n) }
func JoinID(n int) string     { return fmt.Sprintf("join_%016d", n) }
func JoinNodeID(n int) string { return fmt.Sprintf("node_%016d", n) }

// JoinHash returns the hash of the nth join invitation's secret.
func JoinHash(n int) [32]byte { return sha256.Sum256(fmt.Appendf(nil, "join %d", n)) }

func NewJoinInvitation(n int, from, to int64) command.CreateJoinInvitation {
	return command.CreateJoinInvitation{Invitation: entity.JoinInvitation{
		ID: JoinCodeID(n), Hash: JoinHash(n), CreatedBy: UserID("ten-b", 1), CreatedAt: from, ExpiresAt: to,
	}}
}

// NewJoin returns the join request of node n, using the nth invitation.
func NewJoin(n int, from, to int64) command.RequestJoin {
	return command.RequestJoin{Join: entity.Join{
		ID: JoinID(n), Invitation: JoinCodeID(n), Hash: JoinHash(n), Node: JoinNodeID(n), Name: fmt.Sprintf("host-%d", n),
		Address: fmt.Sprintf("192.0.2.%d:8444", n), API: fmt.Sprintf("192.0.2.%d:8443", n), Method: entity.JoinWrap,
		NodeKey: Fill(91, byte(n)), JoinKey: Fill(550, byte(n)), OAEP: "SHA-256", CommandVersion: 1, Program: "1.0.0", // #nosec G115 -- test values fit in a byte
		State: entity.JoinWaiting, CreatedAt: from, ExpiresAt: to,
	}}
}

func JoinCheckValues() entity.KeyCheckValues {
	return entity.KeyCheckValues{Master: Fill(8, 1), WrapPrivate: Fill(8, 2), WrapSecret: Fill(8, 3)}
}

func NewKeyTransfer() *entity.KeyTransfer {
	return &entity.KeyTransfer{Master: Fill(512, 1), WrapPrivate: Fill(512, 2), WrapSecret: Fill(512, 3), Check: JoinCheckValues()}
}

// JoinDecision returns a valid decision on a join request.
func JoinDecision(j *entity.Join, approve bool, at int64) command.DecideJoin {
	c := command.DecideJoin{ID: j.ID, Approve: approve, Fingerprint: j.Fingerprint(), By: UserID("ten-b", 1), At: at}
	if approve && j.Method == entity.JoinWrap {
		c.Transfer = NewKeyTransfer()
	}
	return c
}

func NewMember(id string) command.AddMember {
	return command.AddMember{Member: entity.Member{
		ID: id, Name: "name-of-" + id, Address: id + ".example.com:8444", Key: [32]byte(Fill(32, 9)), Status: entity.MemberActive,
		JoinedAt: 5, CommandVersion: 1, Program: "1.0",
	}}
}

// MembershipCommands creates an invitation (1), a pending request (2), an approved request (3) and a joined member (4).
func MembershipCommands() []command.Command {
	var list []command.Command
	for n := 1; n <= 4; n++ {
		list = append(list, NewJoinInvitation(n, 10, ExpiryTime))
	}
	two, three, four := NewJoin(2, 20, ExpiryTime), NewJoin(3, 20, ExpiryTime), NewJoin(4, 20, ExpiryTime)
	return append(list, two, three, JoinDecision(&three.Join, true, 30), four, JoinDecision(&four.Join, true, 30),
		command.CompleteJoin{ID: JoinID(4), At: 40})
}

// NewCustodians returns a command that records a key ceremony. replaces is the ID of the previous ceremony.
func NewCustodians(id, replaces string) command.SetCustodians {
	return command.SetCustodians{Replaces: replaces, Custodians: entity.Custodians{
		ID: id, MadeAt: 5, Needed: 2, Shares: 3, PublicKey: Fill(550, 1), PrivateKey: Fill(2400, 2),
		Commitments: [][]byte{Fill(32, 3), Fill(32, 4)},
		Keys: []entity.CustodianKeys{{Generation: 1, Transfer: entity.KeyTransfer{
			Master: Fill(512, 5), WrapPrivate: Fill(512, 6), WrapSecret: Fill(512, 7),
			Check: entity.KeyCheckValues{Master: Fill(8, 8), WrapPrivate: Fill(8, 9), WrapSecret: Fill(8, 10)},
		}}},
	}}
}

// NewAuditHold returns an open-ended legal hold set by user 1.
func NewAuditHold(tenant, name string) command.SetAuditHold {
	return command.SetAuditHold{Hold: entity.AuditHold{
		ID: "hold-" + tenant + "-" + name, Tenant: tenant, Name: name, Reason: "a court asked", From: 10, By: UserID(tenant, 1), At: 20,
	}}
}
