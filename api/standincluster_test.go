package api_test

import (
	"bytes"
	"context"
	"time"

	"cryptoserve/engine/fleet"
	"cryptoserve/engine/format/joincode"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

func fixedMember() *directory.Member {
	return &directory.Member{
		ID: "node_1", Name: "host-1", Address: "192.0.2.1:8444", Key: [32]byte(bytes.Repeat([]byte{1}, 32)), Status: directory.MemberActive,
		API: "192.0.2.1:8443", JoinedAt: newYear, CommandVersion: 2, Program: "1.0",
	}
}

// removedMember is one that has been removed.
func removedMember() *directory.Member {
	m := fixedMember()
	m.ID, m.Status, m.RemovedAt, m.API, m.Program = "node_2", directory.MemberRemoved, newYear+1000, "", ""
	return m
}

func fixedJoin() fleet.JoinInfo {
	j := &directory.Join{
		ID: "join_1", Node: "node_3", Name: "host-3", Address: "192.0.2.3:8444", API: "192.0.2.3:8443", Method: directory.JoinWrap,
		CommandVersion: 2, Program: "1.0", State: directory.JoinApproved, CreatedAt: newYear, ExpiresAt: newYear + 2000, DecidedBy: "user_1",
		DecidedAt: newYear + 1000,
	}
	return fleet.JoinInfo{Record: j, Fingerprint: directory.FormatFingerprint([32]byte{0xab})}
}

func fixedJoinInvitation() *directory.JoinInvitation {
	return &directory.JoinInvitation{ID: "joincode_1", CreatedBy: "user_1", CreatedAt: newYear, ExpiresAt: newYear + 1000}
}

func fixedJoinCode() *joincode.Code {
	return &joincode.Code{Addresses: []string{"192.0.2.1:8444"}, ClusterID: "cluster_1", Secret: joincode.Secret{1}, Fingerprint: [32]byte{2}}
}

func (s *standIn) ClusterStatus(_ context.Context, c *usecase.Call) (*fleet.ClusterStatus, error) {
	return with(s, c, nil, &fleet.ClusterStatus{
		Trusted: [][]byte{{1, 2, 3}},
		Record:  &directory.Cluster{ID: "cluster_1", CreatedAt: newYear, MasterKCV: []byte{1, 2, 3, 4, 5, 6, 7, 8}, CommandVersion: 2, CACertificate: []byte{1, 2, 3}},
		Node:    "node_1", Leader: "node_1", FaultTolerance: "it is well",
		Quorum: fleet.Quorum{Voters: 3, Healthy: 1, Majority: 2}, Backups: "as scheduled", Tokens: "2 tokens",
		Activity: []fleet.Minute{{At: newYear / time.Minute.Milliseconds(), Answered: 7, Refused: 1}},
		Members: []fleet.MemberInfo{
			{Record: fixedMember(), Now: &directory.NodeStatus{
				ID: "node_1", Reachable: true, Healthy: true, Reason: "r", Voter: true, Applied: 7, LastIndex: 8, Term: 9, Lease: 1500, Skew: -3,
				LogWrite: 400, Program: "1.0.1",
			}, Certificates: []fleet.Certificate{{Use: "api", NotBefore: time.UnixMilli(newYear), NotAfter: time.UnixMilli(newYear + 1000)}}, Installed: "1.1", Token: &fleet.TokenState{Profile: "softhsm", Keys: "full", Answers: true, Busy: 1, Open: 8, Lacks: []string{"AES-128-CMAC"}}},
			{Record: removedMember()},
		},
	})
}

func (s *standIn) InviteMember(
	_ context.Context, c *usecase.Call, lifetime time.Duration,
) (*directory.JoinInvitation, *joincode.Code, error) {
	i, err := with(s, c, lifetime, fixedJoinInvitation())
	return i, fixedJoinCode(), err
}

func (s *standIn) JoinInvitations(_ context.Context, c *usecase.Call, part usecase.Part) (usecase.List[*directory.JoinInvitation], error) {
	return listing(s, c, nil, part, []*directory.JoinInvitation{fixedJoinInvitation()})
}

func (s *standIn) DropJoinInvitation(_ context.Context, c *usecase.Call, id string) error {
	return s.note(c, id)
}

func (s *standIn) Joins(_ context.Context, c *usecase.Call, part usecase.Part) (usecase.List[fleet.JoinInfo], error) {
	denied := fixedJoin()
	denied.Record.State, denied.Record.Method, denied.Record.API, denied.Record.Program = directory.JoinDenied, directory.JoinShared, "", ""
	return listing(s, c, nil, part, []fleet.JoinInfo{fixedJoin(), denied})
}

func (s *standIn) ApproveJoin(_ context.Context, c *usecase.Call, id, fingerprint string) (fleet.JoinInfo, error) {
	return with(s, c, []any{id, fingerprint}, fixedJoin())
}

func (s *standIn) DenyJoin(_ context.Context, c *usecase.Call, id string) (fleet.JoinInfo, error) {
	return with(s, c, id, fixedJoin())
}

func (s *standIn) RemoveMember(_ context.Context, c *usecase.Call, id string, in fleet.RemovalSpec) (*directory.Member, error) {
	return with(s, c, []any{id, in}, removedMember())
}

func (s *standIn) TransferLeadership(_ context.Context, c *usecase.Call, to string) error {
	return s.note(c, "to "+to)
}

func (s *standIn) ConfirmClock(_ context.Context, c *usecase.Call) error { return s.note(c, "clock") }

func (s *standIn) Seal(_ context.Context, c *usecase.Call, id string, all bool) ([]fleet.SealedNode, error) {
	return with(s, c, []any{id, all}, []fleet.SealedNode{{ID: "node_1", Name: "host-1"}, {ID: "node_2", Reason: "it is away"}})
}

func (s *standIn) ShutdownCluster(_ context.Context, c *usecase.Call) ([]fleet.StoppedNode, error) {
	return with(s, c, nil, []fleet.StoppedNode{{ID: "node_1"}, {ID: "node_2", Reason: "down"}})
}

func (s *standIn) UpgradeNode(_ context.Context, c *usecase.Call, id string, interrupt bool) (*fleet.NodeUpgrade, error) {
	return with(s, c, []any{id, interrupt}, &fleet.NodeUpgrade{ID: "node_2", From: "1.0", To: "1.1"})
}

func (s *standIn) Digests(_ context.Context, c *usecase.Call) ([]directory.NodeDigest, fleet.Agreement, error) {
	list, err := with(s, c, nil, []directory.NodeDigest{
		{ID: "node_1", Applied: 7, Digest: [32]byte(bytes.Repeat([]byte{0xab}, 32))}, {ID: "node_2", Reason: "it does not answer"},
	})
	return list, fleet.Unknown, err
}

func (s *standIn) FinaliseVersion(_ context.Context, c *usecase.Call, version uint32) (*directory.Cluster, error) {
	return with(s, c, version, &directory.Cluster{CommandVersion: version})
}

func (s *standIn) MasterKeys(_ context.Context, c *usecase.Call) (*fleet.MasterKeys, error) {
	return with(s, c, nil, twoMasterKeys())
}

func (s *standIn) RotateMasterKey(_ context.Context, c *usecase.Call, in fleet.RotationSpec) (*fleet.MasterKeys, error) {
	return with(s, c, in, twoMasterKeys())
}

func (s *standIn) CancelRotation(_ context.Context, c *usecase.Call) (*fleet.MasterKeys, error) {
	return with(s, c, nil, twoMasterKeys())
}

func (s *standIn) RetireMasterKey(
	_ context.Context, c *usecase.Call, generation uint32, in fleet.RetirementSpec,
) (*fleet.MasterKeys, error) {
	return with(s, c, [2]any{generation, in}, twoMasterKeys())
}

// twoMasterKeys is a second master key on its way.
func twoMasterKeys() *fleet.MasterKeys {
	at := int64(newYear)
	return &fleet.MasterKeys{Active: 1, NextStep: "wait", List: []fleet.MasterKeyInfo{
		{
			Generation: 1, Check: []byte{1, 2, 3, 4, 5, 6, 7, 8}, BeganAt: at, ActiveAt: at, Versions: 3, Protects: true,
			Needs: []fleet.MasterNeed{{Need: keys.Need{What: keys.NeedDataKey, State: keys.Active}, Count: 3}}, Removed: []string{"host-2"},
			Nodes: []fleet.MasterKeyNode{{ID: "node_1", Name: "host-1", Holds: true}},
		},
		{Generation: 2, Tenant: "tenant_0123456789abcdef", TenantName: "acme", BeganAt: at, Nodes: []fleet.MasterKeyNode{{ID: "node_1", Name: "host-1", Trouble: "it is full"}}},
	}}
}

func (s *standIn) ReplaceAuthority(_ context.Context, c *usecase.Call, use bool) (*fleet.AuthorityChange, error) {
	return with(s, c, use, &fleet.AuthorityChange{Certificates: [][]byte{{1, 2, 3}, {4, 5, 6}}, NextStep: "tell them"})
}
