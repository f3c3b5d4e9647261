package engine_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/sha256"
	"errors"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/auditquery"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// signedLogs is a stub that echoes its input. The real implementation is in package notary.
type signedLogs struct{}

func (signedLogs) Prove(_ context.Context, of audit.Receipt) ([]byte, error) {
	return []byte(of.String()), nil
}

func (signedLogs) File(_ context.Context, node, path string) ([]byte, error) {
	return []byte(node + " " + path), nil
}

// Any caller with a receipt, including an application, can request a proof. The log size requires permission to search
// the log.
func TestAuditProofPermissions(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	receipt := "node_1/1/" + strings.Repeat("0", 64)
	callers := map[string]*usecase.Call{"application": w.call()}
	for _, role := range entity.Roles {
		callers[string(role)] = w.callAs(role)
	}
	searchers := []string{string(entity.Admin), string(entity.Owner), string(entity.Operator), string(entity.Auditor)}
	for name, c := range callers {
		if proof, err := w.engine.ProveRecord(t.Context(), c, receipt); err != nil || string(proof) != receipt {
			t.Errorf("%s: %q, %v", name, proof, err)
		}
		file, err := w.engine.AuditFile(t.Context(), c, "node_1", "checkpoint")
		if may := slices.Contains(searchers, name); may != (string(file) == "node_1 checkpoint") || may != (err == nil) || !may && !errors.Is(err, fault.Forbidden) {
			t.Errorf("%s: %q, %v", name, file, err)
		}
	}
	if _, err := w.engine.ProveRecord(t.Context(), &usecase.Call{}, receipt); !errors.Is(err, fault.Unauthenticated) {
		t.Errorf("without a token: %v", err)
	}
	for _, bad := range []string{"", "node_1/1", "node_1/0/" + strings.Repeat("0", 64), receipt + "0"} {
		if _, err := w.engine.ProveRecord(t.Context(), w.call(), bad); !errors.Is(err, fault.Malformed) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

// nodeKey returns a deterministic stand-in for a node's HSM key.
func nodeKey(id string) *ecdsa.PrivateKey {
	seed := sha256.Sum256([]byte(id))
	key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), seed[:])
	if err != nil {
		panic(err)
	}
	return key
}

// registerAuditLog registers a node's audit log with the cluster, as the notary does, and returns it.
func (w *fixture) registerAuditLog(node, origin string, at int64) entity.AuditLog {
	w.t.Helper()
	l := entity.AuditLog{Node: node, Origin: checkpoint.Origin(w.store.View().Cluster().ID, node) + origin, Size: 1, Root: [32]byte{1}, At: at}
	_, memory, err := ed25519.GenerateKey(nil)
	w.check(err)
	signer, err := checkpoint.NewSigner(l.Origin, memory, nodeKey(node))
	w.check(err)
	l.Checkpoint, err = signer.Sign(w.t.Context(), tlog.Tree{N: l.Size, Hash: l.Root})
	w.check(err)
	_, memory, err = ed25519.GenerateKey(nil)
	w.check(err)
	witness, err := checkpoint.NewCosigner(checkpoint.Origin("bank", node)+"/witness", memory)
	w.check(err)
	l.Keys, l.Witness = signer.Keys(), witness.Key()
	_, err = w.store.Propose(w.t.Context(), command.RecordCheckpoint{Log: l})
	w.check(err)
	return l
}

func (w *fixture) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// The audit policy uses each node's newest log and counts every active node as a cosigner. Logs that no longer grow
// remain verifiable.
func TestAuditPolicy(t *testing.T) {
	t.Parallel()
	c := newClusterFixture(t)
	c.addMember(2)
	c.addMember(3)
	previousKeyID := c.registerAuditLog(member(1), "", 1)
	now := c.registerAuditLog(member(1), "/100", 2)
	// A policy that required only the nodes that have already signed would stay too weak permanently.
	logs := []entity.AuditLog{now, c.registerAuditLog(member(2), "", 1)}
	if file, err := c.engine.AuditPolicy(t.Context(), c.call()); !errors.Is(err, fault.Unavailable) {
		t.Errorf("while a node has signed nothing: %v\n%s", err, file)
	}
	logs = append(logs, c.registerAuditLog(member(3), "", 1))
	look := func(group string) {
		t.Helper()
		file, err := c.engine.AuditPolicy(t.Context(), c.call())
		c.check(err)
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
	_, err := c.store.Propose(t.Context(), command.RemoveMember{ID: member(3), At: 20})
	c.check(err)
	look("group nodes 2 node-1 node-2\n")

	// A cluster's policy names the external witnesses, so that an auditor can require them.
	file, err := auditquery.TrustPolicy(c.store.View(), []string{outsideWitness})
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
		w := newFixture(t, func(config *engine.Config) { config.Witnesses = c.witnesses })
		w.registerAuditLog("node_1", "", 1)
		if file, err := w.engine.AuditPolicy(t.Context(), w.call()); err != nil || !strings.HasSuffix(string(file), c.says) {
			t.Errorf("with %v: %v\n%s", c.witnesses, err, file)
		}
	}
}
