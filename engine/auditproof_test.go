package engine_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/auditquery"
	"cryptoserve/engine/usecase"
)

// Any caller with a receipt, including an application, can request a proof. The log size requires permission to search
// the log.
func TestAuditProofPermissions(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	receipt := "node_1/1/" + strings.Repeat("0", 64)
	callers := map[string]*usecase.Call{"application": w.Call()}
	for _, role := range entity.Roles {
		callers[string(role)] = w.CallAs(role)
	}
	searchers := []string{string(entity.Admin), string(entity.Owner), string(entity.Operator), string(entity.Auditor)}
	for name, c := range callers {
		if proof, err := w.Engine.Audit.ProveRecord(t.Context(), c, receipt); err != nil || string(proof) != receipt {
			t.Errorf("ProveRecord, %s: got %q, %v, want %q", name, proof, err, receipt)
		}
		file, err := w.Engine.Audit.AuditFile(t.Context(), c, "node_1", "checkpoint")
		if may := slices.Contains(searchers, name); may != (string(file) == "node_1 checkpoint") || may != (err == nil) || !may && !errors.Is(err, fault.Forbidden) {
			t.Errorf("%s: got %q, %v, want the checkpoint if permitted (%t), else forbidden", name, file, err, may)
		}
	}
	if _, err := w.Engine.Audit.ProveRecord(t.Context(), &usecase.Call{}, receipt); !errors.Is(err, fault.Unauthenticated) {
		t.Errorf("without a token: %v", err)
	}
	for _, bad := range []string{"", "node_1/1", "node_1/0/" + strings.Repeat("0", 64), receipt + "0"} {
		if _, err := w.Engine.Audit.ProveRecord(t.Context(), w.Call(), bad); !errors.Is(err, fault.Malformed) {
			t.Errorf("ProveRecord(%q): got %v, want %v", bad, err, fault.Malformed)
		}
	}
}

// The audit policy uses each node's newest log and counts every active node as a cosigner. Logs that no longer grow
// remain verifiable.
func TestAuditPolicy(t *testing.T) {
	t.Parallel()
	c := testbed.NewClusterFixture(t)
	c.AddMember(2)
	c.AddMember(3)
	previousKeyID := c.RegisterAuditLog(testbed.Member(1), "", 1)
	now := c.RegisterAuditLog(testbed.Member(1), "/100", 2)
	// A policy that required only the nodes that have already signed would stay too weak permanently.
	logs := []entity.AuditLog{now, c.RegisterAuditLog(testbed.Member(2), "", 1)}
	if file, err := c.Engine.Audit.AuditPolicy(t.Context(), c.Call()); !errors.Is(err, fault.Unavailable) {
		t.Errorf("while a node has signed nothing: %v\n%s", err, file)
	}
	logs = append(logs, c.RegisterAuditLog(testbed.Member(3), "", 1))
	look := func(group string) {
		t.Helper()
		file, err := c.Engine.Audit.AuditPolicy(t.Context(), c.Call())
		c.Check(err)
		if _, err := checkpoint.ParsePolicy(file); err != nil {
			t.Error(err)
		}
		want := []string{previousKeyID.Keys[0]} // the HSM key identifies the node's newest log
		for _, l := range logs {
			want = append(want, l.Keys...)
		}
		for _, key := range want {
			if !strings.Contains(string(file), "log "+key+"\n") {
				t.Errorf("%s is missing in\n%s", key, file)
			}
		}
		if n := strings.Count(string(file), "log "); n != len(want) || !strings.Contains(string(file), group) {
			t.Errorf("%d keys of logs in\n%s", n, file)
		}
	}
	look("group nodes 2 node-1 node-2 node-3\n")
	_, err := c.Store.Propose(t.Context(), command.RemoveMember{ID: testbed.Member(3), At: 20})
	c.Check(err)
	look("group nodes 2 node-1 node-2\n")

	// A cluster's policy names the external witnesses, so that an auditor can require them.
	file, err := auditquery.TrustPolicy(c.Store.View(), []string{outsideWitness})
	if err != nil || !strings.Contains(string(file), outsideWitness) || !strings.HasSuffix(string(file), "\nquorum nodes\n") {
		t.Errorf("with a witness: %v\n%s", err, file)
	}
}

const outsideWitness = "outside.example/w+1907b39e+BMYgxzcS+PLjvWpPGBGekivcVVlf/DuJ94s6kmvu6QP3"

// On a single node, only the configured witnesses can detect a forked log.
func TestAuditPolicyOfASingleNode(t *testing.T) {
	t.Parallel()
	const key = outsideWitness
	for _, c := range []struct {
		witnesses []string
		says      string
	}{
		{nil, "quorum none\n"},
		{[]string{key}, "witness outside-1 " + key + "\ngroup outside 1 outside-1\nquorum outside\n"},
	} {
		w := testbed.New(t, func(config *engine.Config) { config.Audit.Witnesses = c.witnesses })
		w.RegisterAuditLog("node_1", "", 1)
		if file, err := w.Engine.Audit.AuditPolicy(t.Context(), w.Call()); err != nil || !strings.HasSuffix(string(file), c.says) {
			t.Errorf("policy with witnesses %v: got %v, %q, want suffix %q", c.witnesses, err, file, c.says)
		}
	}
}
