package api_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/format/joincode"
	"cryptoserve/engine/record/keys"
)

const clusterPath = "/api/v1/cluster"

// clusterCases are the use cases of cluster.go, and what they can fail with.
func clusterCases(*fixture) (cases map[string]useCase, fail map[string]map[int]fault.Kind) {
	ones, abs := strings.Repeat("01", 32), strings.Repeat("ab", 32)
	active := wire.ClusterMember{
		ID: "node_1", Name: "host-1", Status: "active", Address: "192.0.2.1:8444", API: "192.0.2.1:8443", KeyFingerprint: ones,
		JoinedAt: newYearText("00"), CommandVersion: 2, Program: "1.0.1", Installed: "1.1",
		Token: &wire.MemberToken{Profile: "softhsm", Keys: "full", Answers: true, Busy: 1, Sessions: 8, Lacks: []string{"AES-128-CMAC"}}, Now: &wire.MemberState{
			Reachable: true, Healthy: true, Reason: "r", Leader: true, Voter: true, Applied: 7, LastIndex: 8, Term: 9, LeaseMS: 1500, SkewMS: -3,
			LogWriteUS: 400,
		},
	}
	removed := wire.ClusterMember{
		ID: "node_2", Name: "host-1", Status: "removed", Address: "192.0.2.1:8444", KeyFingerprint: ones, JoinedAt: newYearText("00"),
		RemovedAt: newYearText("01"), CommandVersion: 2, StillKnows: "its token still has the keys of the cluster: whoever has it and " +
			"its PIN can decrypt the data of all tenants, and the backups. Clear or destroy the token and the disk, or replace the keys: " +
			"'cryptoserve cluster rotate-master-key --rotate-keys'",
	}
	join := wire.Join{
		ID: "join_1", State: "approved", Fingerprint: "ab00" + strings.Repeat(" 0000", 15), Node: "node_3", Name: "host-3",
		Address: "192.0.2.3:8444", API: "192.0.2.3:8443", Method: "wrap", CommandVersion: 2, Program: "1.0", CreatedAt: newYearText("00"),
		ExpiresAt: newYearText("02"), DecidedBy: "user_1", DecidedAt: newYearText("01"), Warnings: []string{
			"nothing proves that the join key is in a token: the fingerprint says whose key it is, and the node's own operator must answer for " +
				"where it is",
		},
	}
	denied := join
	denied.State, denied.Method, denied.API, denied.Program, denied.Warnings = "denied", "shared", "", "", []string{}
	invitation := wire.JoinInvitation{ID: "joincode_1", CreatedBy: "user_1", CreatedAt: newYearText("00"), ExpiresAt: newYearText("01")}
	code, err := fixedJoinCode().Encode()
	if err != nil {
		panic(err)
	}
	masterKeys := wire.MasterKeys{Active: 1, NextStep: "wait", Generations: []wire.MasterKey{
		{
			Generation: 1, KCV: "0102030405060708", BeganAt: newYearText("00"), ActiveAt: newYearText("00"), KeyVersions: 3, Protects: true,
			NeededBy: []wire.MasterKeyNeed{{What: "data-key", State: "active", Count: 3, Ends: keys.Need{What: keys.NeedDataKey}.Ends()}},
			Nodes:    []wire.MasterKeyNode{{ID: "node_1", Name: "host-1", Holds: true}}, Removed: []string{"host-2"},
		},
		{
			Generation: 2, Tenant: "acme", TenantID: "tenant_0123456789abcdef", BeganAt: newYearText("00"),
			Nodes: []wire.MasterKeyNode{{ID: "node_1", Name: "host-1", Trouble: "it is full"}},
		},
	}}
	const invitations, joins, member = clusterPath + "/invitations", clusterPath + "/joins/join_1/", clusterPath + "/members/node_2"
	cases = map[string]useCase{
		"cluster": {"GET", clusterPath, nil, nil, 200, "", wire.Cluster{
			ID: "cluster_1", CreatedAt: newYearText("00"), CommandVersion: 2, MasterKCV: "0102030405060708",
			CAFingerprint: "039058c6f2c0cb492c533b0a4d14ef77cc0f78abccced5287d84a1a2011cfb81", Node: "node_1", Leader: "node_1", Voters: 3,
			Healthy: 1, Majority: 2, CanFail: -1, FaultTolerance: "it is well", Backups: "as scheduled", Tokens: "2 tokens",
			Activity:      []wire.Minute{{At: "2026-01-01T00:00:00Z", Answered: 7, Refused: 1}},
			CACertificate: "-----BEGIN CERTIFICATE-----\nAQID\n-----END CERTIFICATE-----\n", Members: []wire.ClusterMember{active, removed},
			Certificates: []wire.NodeCertificate{{Node: "node_1", Use: "api", NotBefore: newYearText("00"), NotAfter: newYearText("01")}},
		}},
		"inviteMember": {
			"POST", invitations, wire.InviteMemberRequest{ExpiresMinutes: 5}, 5 * time.Minute, 201, invitations + "/joincode_1",
			wire.InvitedMember{JoinInvitation: invitation, Code: code},
		},
		"listJoinInvitations": {"GET", invitations, nil, nil, 200, "", wire.JoinInvitationsResponse{Invitations: []wire.JoinInvitation{invitation}}},
		"dropJoinInvitation":  {"DELETE", invitations + "/joincode_1", nil, "joincode_1", 200, "", struct{}{}},
		"listJoins":           {"GET", clusterPath + "/joins", nil, nil, 200, "", wire.JoinsResponse{Joins: []wire.Join{join, denied}}},
		"approveJoin":         {"POST", joins + "approve", wire.ApproveJoinRequest{Fingerprint: "ab00"}, []any{"join_1", "ab00"}, 200, "", join},
		"denyJoin":            {"POST", joins + "deny", struct{}{}, "join_1", 200, "", join},
		"removeMember": {
			"DELETE", member, wire.RemoveMemberRequest{Force: true, Reason: "dead"},
			[]any{"node_2", fleet.RemovalSpec{Force: true, Reason: "dead"}}, 200, "", removed,
		},
		"confirmClock":       {"POST", clusterPath + "/confirm-clock", struct{}{}, "clock", 200, "", struct{}{}},
		"transferLeadership": {"POST", clusterPath + "/transfer", wire.TransferRequest{To: "node_1"}, "to node_1", 200, "", struct{}{}},
		"seal": {
			"POST", clusterPath + "/seal", wire.SealRequest{Node: "node_2", All: true}, []any{"node_2", true}, 200, "",
			wire.SealResponse{Nodes: []wire.SealedNode{{ID: "node_1", Name: "host-1", Sealed: true}, {ID: "node_2", Reason: "it is away"}}},
		},
		"shutdownCluster": {
			"POST", clusterPath + "/shutdown", struct{}{}, nil, 200, "",
			wire.ShutdownResponse{Nodes: []wire.StoppedNode{
				{ID: "node_1", Stopping: true}, {ID: "node_2", Reason: "down"},
			}},
		},
		"upgradeNode": {
			"POST", clusterPath + "/upgrade", wire.UpgradeNodeRequest{Node: "node_2", Interrupt: true}, []any{"node_2", true}, 200, "",
			wire.UpgradedNode{ID: "node_2", From: "1.0", To: "1.1"},
		},
		"clusterDigest": {"GET", clusterPath + "/digest", nil, nil, 200, "", wire.ClusterDigest{Agreement: "unknown", Nodes: []wire.NodeDigest{
			{ID: "node_1", Applied: 7, Digest: abs}, {ID: "node_2", Reason: "it does not answer"},
		}}},
		"finaliseVersion": {
			"POST", clusterPath + "/finalise", wire.FinaliseRequest{Version: 3}, uint32(3), 200, "", wire.FinaliseResponse{CommandVersion: 3},
		},
		"rotateCA": {"POST", clusterPath + "/ca", wire.RotateCARequest{Use: true}, true, 200, "", wire.RotateCAResponse{
			CACertificate: "-----BEGIN CERTIFICATE-----\nAQID\n-----END CERTIFICATE-----\n-----BEGIN CERTIFICATE-----\nBAUG\n-----END CERTIFICATE-----\n",
			NextStep:      "tell them",
		}},
		"listMasterKeys": {"GET", clusterPath + "/master-keys", nil, nil, 200, "", masterKeys},
		"retireMasterKey": {
			"DELETE", clusterPath + "/master-keys/2", wire.RetireMasterKeyRequest{LoseBackups: true, Abandon: true},
			[2]any{uint32(2), fleet.RetirementSpec{LoseBackups: true, Abandon: true}}, 200, "", masterKeys,
		},
		"rotateMasterKey": {
			"POST", clusterPath + "/master-keys", wire.RotateMasterKeyRequest{RotateKeys: true, Tenant: "acme", Generation: 4},
			fleet.RotationSpec{Tenant: "acme", RotateKeys: true, Generation: 4}, 200, "", masterKeys,
		},
		"cancelRotation": {"POST", clusterPath + "/master-keys/cancel", struct{}{}, nil, 200, "", masterKeys},
	}
	fail = map[string]map[int]fault.Kind{
		"cluster": reading, "inviteMember": changing, "listJoinInvitations": reading, "dropJoinInvitation": changingOne, "listJoins": reading,
		"approveJoin": changingOne, "denyJoin": changingOne, "removeMember": changingOne, "transferLeadership": changingOne, "seal": changingOne,
		"upgradeNode": changingOne, "shutdownCluster": changing, "confirmClock": changingOne,
		"clusterDigest": reading, "finaliseVersion": changing, "listMasterKeys": reading, "rotateCA": changing, "rotateMasterKey": changing,
		"retireMasterKey": changingOne, "cancelRotation": changing,
	}
	return cases, fail
}

// TestClusterWithoutBodies: what needs no fields needs no body.
func TestClusterWithoutBodies(t *testing.T) {
	f := newFixture(t)
	for path, got := range map[string]any{
		"POST /invitations": time.Duration(0), "POST /transfer": "to ", "POST /joins/join_1/deny": "join_1",
		"DELETE /members/node_2": []any{"node_2", fleet.RemovalSpec{}},
	} {
		method, path, _ := strings.Cut(path, " ")
		a := f.do(t, method, clusterPath+path, "")
		given, err := json.Marshal(f.engine.got)
		want, wantErr := json.Marshal(got)
		if a.StatusCode >= 300 || err != nil || wantErr != nil || string(given) != string(want) {
			t.Errorf("%s: %s: the engine was asked for %s", path, a.Status, given)
		}
	}
}

// TestInvitationCodeIsOfTheEngine: what the operator gets is what a new node can read.
func TestInvitationCodeIsOfTheEngine(t *testing.T) {
	f := newFixture(t)
	a := f.do(t, "POST", clusterPath+"/invitations", "")
	var got wire.InvitedMember
	if err := json.Unmarshal(a.body, &got); err != nil {
		t.Fatal(err)
	}
	code, err := joincode.Parse(got.Code)
	if err != nil || code.Secret != fixedJoinCode().Secret || code.Fingerprint != fixedJoinCode().Fingerprint {
		t.Errorf("%+v, %v", code, err)
	}
}
