package appliance

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"cryptoserve/cluster/transport"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/notary"
	"cryptoserve/engine/auditquery"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/sys/atomicfile"
)

// The node calls about signed audit logs. Older programs do not answer them.
const (
	// methodCosign takes the body of an add-checkpoint request (c2sp.org/tlog-witness), and answers with the status, 2 bytes, big endian, and
	// the body of its answer.
	methodCosign = "audit-cosign"
	// methodProve takes an audit.Receipt as text and answers with a proof, methodTile the path of a file and answers with it.
	methodProve = "audit-prove"
	methodTile  = "audit-tile"
)

const (
	notaryDir = "notary"
	// notaryKeysFile has the seeds of the two Ed25519 keys with which the node signs its audit log and cosigns those of others, sealed under a key
	// of the token.
	notaryKeysFile = "keys"
	// notaryRetry is the time between two tries to open the notary, as while the token is away.
	notaryRetry = 5 * time.Second
	// recordTime bounds how long a checkpoint waits for the cluster.
	recordTime = 5 * time.Second
)

// notaryKeys reads the node's keys for checkpoints, or makes them.
func (n *node) notaryKeys(ctx context.Context) (memory, cosigner ed25519.PrivateKey, err error) {
	path := filepath.Join(n.cfg.DataDir, notaryDir, notaryKeysFile)
	of := derive.Owner{KeyID: n.identity.NodeID, Algorithm: "Ed25519"}
	sealed, err := os.ReadFile(path) // #nosec G304 -- in the data directory
	if errors.Is(err, fs.ErrNotExist) {
		seeds := make([]byte, 2*ed25519.SeedSize)
		rand.Read(seeds)
		defer clear(seeds)
		if sealed, err = derive.Seal(ctx, n.hsm, of, seeds); err == nil {
			err = atomicfile.Replace(path, sealed)
		}
	}
	if err != nil {
		return nil, nil, err
	}
	seeds, err := derive.Unseal(ctx, n.hsm, of, sealed)
	if err != nil {
		return nil, nil, fmt.Errorf("%s does not open; without it the node makes new keys, which witnesses elsewhere have to be told: %w", path, err)
	}
	defer seeds.Destroy()
	b := seeds.Reveal()
	if len(b) != 2*ed25519.SeedSize {
		return nil, nil, fmt.Errorf("%s has no two keys", path)
	}
	return ed25519.NewKeyFromSeed(b[:ed25519.SeedSize]), ed25519.NewKeyFromSeed(b[ed25519.SeedSize:]), nil
}

// keepNotary has the audit log signed and cosigned until ctx ends.
func (n *node) keepNotary(ctx context.Context) {
	told := ""
	for ctx.Err() == nil {
		err := n.runNotary(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil && err.Error() != told {
			told = err.Error()
			n.log.Error("the audit log is not signed yet; it is tried again", "error", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(notaryRetry):
		}
	}
}

func (n *node) runNotary(ctx context.Context) error {
	dir := n.cfg.Dir().Path(notaryDir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	memory, cosigner, err := n.notaryKeys(ctx)
	if err != nil {
		return err
	}
	outside := make([]notary.Witness, len(n.cfg.Audit.Witnesses))
	for i := range outside {
		outside[i] = n.cfg.Audit.Witnesses[i].Open()
	}
	opened, err := notary.Open(notary.Config{
		Log: n.audit, Dir: dir, Cluster: n.identity.ClusterID, Node: n.identity.NodeID, Token: n.hsm.NodeSigner(), Memory: memory, Cosigner: cosigner,
		Keys: n.auditKeys, Record: n.recordCheckpoint, Out: n.log.With("part", "notary"),
		Witnesses: func() []notary.Witness { return append(n.witnesses(), outside...) },
	})
	if err != nil {
		return err
	}
	n.notary.Store(opened)
	opened.Run(ctx)
	n.notary.Store(nil)
	return opened.Close()
}

// logTrouble says that an audit log was changed behind its node's back, as far as this node knows.
func (n *node) logTrouble() *fleet.Trouble {
	opened := n.notary.Load()
	if opened == nil {
		return nil
	}
	t := &fleet.Trouble{Code: "audit-log-changed", NextStep: "The node's log names it and the evidence. Follow 'When a log was changed' in the manual's page 'Audit log'."}
	switch {
	case opened.Broken():
		t.Detail = "The audit log of this node does not go on from what others know of it: it was put back to an older copy, cut, or written anew."
	case len(opened.Contradicted()) > 0:
		t.Detail = "The audit log of another node does not go on from what this node knew of it: it was put back to an older copy, or written anew."
	default:
		return nil
	}
	return t
}

// auditKeys returns the keys that sign for the audit log with an origin.
func (n *node) auditKeys(origin string) []string {
	if l := n.cluster.View().AuditLog(origin); l != nil {
		return l.Keys
	}
	return nil
}

// witnesses are the other nodes.
func (n *node) witnesses() (list []notary.Witness) {
	if n.network == nil {
		return nil
	}
	logs := auditquery.ActiveLogs(n.cluster.View().AuditLogs())
	for _, m := range n.members.all() {
		l := logs[m.ID]
		if m.Removed || m.ID == n.identity.NodeID || l == nil {
			continue
		}
		list = append(list, notary.Witness{Key: l.Witness, Post: func(ctx context.Context, body []byte) (int, []byte, error) {
			now, ok := n.members.find(m.ID) // it may have moved
			if !ok {
				return 0, nil, errors.New("it is no member any more")
			}
			answer, err := n.request(ctx, now, methodCosign, body)
			if err != nil {
				return 0, nil, err
			}
			if len(answer) < 2 {
				return 0, nil, errors.New("an answer without a status")
			}
			return int(binary.BigEndian.Uint16(answer)), answer[2:], nil
		}})
	}
	return list
}

var errNotSigned = fault.New(fault.Unavailable, "audit.notary", "the node does not sign its audit log yet: try again in some seconds")

// cosignFor answers another node that wants its checkpoint cosigned.
func (n *node) cosignFor(ctx context.Context, body []byte) ([]byte, error) {
	opened := n.notary.Load()
	if opened == nil {
		return nil, errNotSigned
	}
	status, answer, err := opened.Answer(ctx, body)
	if err != nil && ctx.Err() == nil {
		n.log.Error("the checkpoint of another node's audit log could not be cosigned", "error", err)
	}
	return append(binary.BigEndian.AppendUint16(nil, uint16(status)), answer...), nil // #nosec G115 -- of HTTP
}

// recordCheckpoint tells the cluster how far the audit log has come.
func (n *node) recordCheckpoint(ctx context.Context, s *notary.Signed) error {
	if c := n.cluster.View().Cluster(); c == nil || !c.Since3() {
		return nil // nodes with an older program do not know the command
	}
	ctx, cancel := context.WithTimeout(ctx, recordTime)
	defer cancel()
	_, err := n.cluster.Propose(ctx, command.RecordCheckpoint{Log: directory.AuditLog{
		Node: n.identity.NodeID, Origin: s.Origin, Keys: s.Keys, Witness: s.Witness, Size: s.N, Root: s.Hash, Checkpoint: s.Text, At: s.At.UnixMilli(),
	}})
	return err
}

// ownProof answers another node that was asked for the proof of a record of this one.
func (n *node) ownProof(ctx context.Context, receipt string) ([]byte, error) {
	of, err := audit.ParseReceipt(receipt)
	opened := n.notary.Load()
	if err != nil || opened == nil {
		return nil, errors.Join(err, errNotSigned)
	}
	return opened.Prove(ctx, of)
}

func (n *node) ownTile(path string) ([]byte, error) {
	opened := n.notary.Load()
	if opened == nil {
		return nil, errNotSigned
	}
	return opened.File(path)
}

// signedLogs are the logs of all nodes.
type signedLogs struct{ *node }

// File implements auditquery.SignedLogs.
func (n signedLogs) File(ctx context.Context, id, path string) ([]byte, error) {
	return n.ofNode(ctx, id, methodTile, path, func() ([]byte, error) { return n.ownTile(path) })
}

// proveAgain is the time between two questions for the proof of a record that is in no checkpoint yet.
const proveAgain = 200 * time.Millisecond

// Prove implements auditquery.SignedLogs. It waits here, and not in a call to the node: there is room for few calls, and the cluster lives by them.
func (n signedLogs) Prove(ctx context.Context, of audit.Receipt) ([]byte, error) {
	for {
		proof, err := n.ofNode(ctx, of.Node, methodProve, of.String(), func() ([]byte, error) { return n.ownProof(ctx, of.String()) })
		if !errors.Is(err, errNotYet) {
			return proof, err
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(proveAgain):
		}
	}
}

// proofFor answers another node that was asked for the proof of a record of this one, at once.
func (n *node) proofFor(ctx context.Context, receipt string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Millisecond)
	defer cancel()
	return n.ownProof(ctx, receipt)
}

// What a node answers that has no such record or file, or has not signed it yet.
const (
	codeNotFound = "not-found"
	codeNotYet   = "not-yet"
)

// toMember is the answer to another node that asked for something of the signed log.
func toMember(answer []byte, err error) ([]byte, error) {
	switch fault.Of(err) {
	case fault.NotFound:
		return nil, &transport.RemoteError{Code: codeNotFound}
	case fault.Unavailable:
		return nil, &transport.RemoteError{Code: codeNotYet}
	default:
		return answer, err
	}
}

var (
	errNoPart  = fault.New(fault.NotFound, "audit.notary", "no audit log of the cluster has this, or its node was removed")
	errNotYet  = fault.New(fault.Unavailable, "audit.notary", "the node has not signed this yet: try again in some seconds")
	errLogAway = fault.New(fault.Unavailable, "audit.notary", "the node of this audit log does not answer, or does not sign its log yet")
)

// ofNode asks the node whose log it is, which may be this one.
func (n *node) ofNode(ctx context.Context, id, method, request string, own func() ([]byte, error)) ([]byte, error) {
	members, ids := n.logs(id)
	switch {
	case id == "" || len(ids) == 0:
		return nil, errNoPart
	case id == n.identity.NodeID:
		return own()
	}
	answer, err := n.request(ctx, members[id], method, []byte(request))
	if refused, ok := errors.AsType[*transport.RemoteError](err); ok && refused.Code == codeNotFound {
		return nil, errNoPart
	} else if ok && refused.Code == codeNotYet {
		return nil, errNotYet
	}
	if err != nil {
		n.logAway.Do(func() { n.log.Warn("the signed audit log of a node could not be read", "node", id, "error", err) })
		return nil, errLogAway
	}
	return answer, nil
}
