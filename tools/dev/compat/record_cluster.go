package compat

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"cryptoserve/appliance/test/programs"
)

// The keys of the stored cluster.
const (
	storedContext    = "user-pii"
	storedTransitKey = "stored"
)

// recordCluster creates the archive that UnpackCluster reads. It uses only the features of release 1.2.0.
func (r Recorder) recordCluster(ctx context.Context) ([]byte, error) {
	ctx, stopNodes := context.WithCancel(ctx)
	defer stopNodes()

	dir := filepath.Join(r.Work, "made")
	nodes, err := placeNodes(dir, recordingHost)
	if err != nil {
		return nil, err
	}
	first, err := r.start(ctx, devArgs(nodes[0])...)
	if err != nil {
		return nil, err
	}

	m := &populator{Recorder: r, ctx: ctx, node: first, dir: nodes[0].Dir, manifest: &Manifest{Tokens: map[string]string{}}}
	m.connect()
	second := m.joinVoter(nodes[1], 2)
	third := m.joinVoter(nodes[2], 3)
	if m.err != nil {
		return nil, m.err
	}

	m.populateCluster(nodes[0], second, third)
	if err := errors.Join(m.err, makePortable(nodes)); err != nil {
		return nil, err
	}
	m.manifest.MadeAt = time.Now().UTC().Truncate(time.Second)
	return pack(dir, m.manifest)
}

func devArgs(n StoredNode) []string {
	return []string{"dev", "--dir", n.Dir, "--listen", n.api, "--cluster", n.cluster, "--name", n.Name, "--vault", "--log-level", "info"}
}

// joinVoter adds a node, and waits until the cluster has the given number of healthy voters.
func (m *populator) joinVoter(n StoredNode, voters float64) *daemonProcess {
	code := stringAt(m.do("owner", http.MethodPost, joinInvitationsPath, object{}), "code")
	if m.err != nil {
		return nil
	}

	cmd := exec.CommandContext(m.ctx, m.Daemon, append(devArgs(n), "--join", code)...) // #nosec G204 -- the released daemon
	cmd.Stderr = os.Stderr
	process, err := programs.Start(cmd)
	m.check(err)

	m.approveJoin()
	m.await("a healthy voter", func() bool {
		status := m.do("owner", http.MethodGet, "/api/v1/cluster", nil)
		return status["voters"] == voters && status["healthy"] == voters
	})
	return &daemonProcess{Process: process}
}

// populateCluster stops the nodes one by one, so that they have three different logs:
//
//   - n3 lacks two rotations of each key, and n1 has truncated the entries that it needs.
//   - n2 crashed after the last rotations.
//   - n1 crashed without a quorum, so its last entries are uncommitted.
func (m *populator) populateCluster(first StoredNode, second, third *daemonProcess) {
	m.encryptUnderActiveVersions()
	m.command("cluster", "rotate-master-key", "--wait", "10m")
	if m.do("owner", http.MethodGet, masterKeysPath, nil)["active"] == float64(1) { // from 2.0 on
		m.command("cluster", "rotate-master-key", "--yes", "--wait", "10m") // confirms the off-site copy
	}
	m.rotateStoredKeys()
	m.check(third.stop())

	m.rotateStoredKeys()
	before := first.Snapshots()
	m.destroyKeyVersion("purged", "host") // each node eventually replaces its log with a snapshot
	m.await("a new snapshot", func() bool { return !slices.Equal(first.Snapshots(), before) })

	m.rotateStoredKeys()
	m.check(second.crash())

	if _, committed := m.send("owner", http.MethodPost, contextsPath+"/"+storedContext+"/rotate", nil); committed {
		m.fail("a rotation succeeded without a quorum")
	}
	m.check(m.node.crash())
}

func (m *populator) rotateStoredKeys() {
	m.do("owner", http.MethodPost, contextsPath+"/"+storedContext+"/rotate", nil)
	m.vault(http.MethodPost, transitPath+"keys/"+storedTransitKey+"/rotate", nil)
	m.encryptUnderActiveVersions()
}

// encryptUnderActiveVersions records a decryption for each key. Both use the Vault token, which does not expire.
func (m *populator) encryptUnderActiveVersions() {
	text := fmt.Sprint("after request ", len(m.manifest.Requests))

	m.encryptTransit(storedTransitKey, text)
	m.last().Status = http.StatusOK

	encrypted := m.do("demo", http.MethodPost, cryptoPath+"encrypt", object{"context": storedContext, "plaintext": b64(text)})
	m.record("ciphertext", text, "vault", http.MethodPost, cryptoPath+"decrypt",
		object{"context": storedContext, "ciphertext": encrypted["ciphertext"]}, object{"plaintext": b64(text)})
	m.last().Status = http.StatusOK
}
