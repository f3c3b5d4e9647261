//go:build e2e

package browsertest

import (
	"errors"
	"net/http"
	"syscall"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// recoverLostWrites restores a rotation that the promoted standby missed, and chooses between two keys with one name.
func (a *administration) recoverLostWrites() {
	standby := a.hosts[3]
	a.awaitHealthy(4)
	a.stop(standby, syscall.SIGTERM)
	lost := a.encryptUnderNewVersion()
	a.cli("context", "create", "invoices")
	a.awaitHealthy(3) // any node may create the backup
	a.cli("backup", "create")
	a.duringOutage(func() { a.promote(standby) })
	_, err := a.traffic.Decrypt(a.t.Context(), lost)
	if e, ok := errors.AsType[*client.Error](err); !ok || e.Status != http.StatusBadRequest {
		a.t.Fatalf("got %v, want a failed decryption under the lost key version", err)
	}
	a.cli("context", "create", "invoices")

	a.enter(a.owner, standby)
	a.requestRestore(a.owner)
	a.enter(a.bob, standby)
	a.approveRestore(a.bob)
	got, err := a.traffic.Decrypt(a.t.Context(), lost)
	if err != nil || string(got.Plaintext) != "hello" {
		a.t.Errorf("the restored key version does not return the plaintext: %v", err)
	}
}

// encryptUnderNewVersion rotates the traffic's key, and returns a request that only the new version can decrypt.
func (a *administration) encryptUnderNewVersion() wire.DecryptRequest {
	before, err := a.traffic.encrypt(a.t.Context())
	a.must(err)
	a.cli("context", "rotate", "user-pii")
	var after wire.EncryptResponse
	until(a.t, "the new key version", func() bool { // a follower may still use the previous one
		after, err = a.traffic.encrypt(a.t.Context())
		a.must(err)
		return after.KeyID != before.KeyID
	})
	return wire.DecryptRequest{Context: "user-pii", Ciphertext: after.Ciphertext}
}

// promote kills the primary site and starts a stopped standby as a new cluster.
func (f *fleet) promote(standby *host) {
	for _, h := range f.hosts[:3] {
		f.stop(h, syscall.SIGKILL)
	}
	f.run(standby.program, "cluster", "promote", "--config", standby.file("config.yaml"),
		"--credential", f.hosts[0].file("force-new.credential"), "--primary-is-fenced")
	f.serve(standby)
	f.awaitLine(standby, "ready ")
}

func (a *administration) requestRestore(b *browser) {
	b.reopenUntil("/console/procedures/lost-writes", "Rehearse the restore")
	b.forbidText("cryptoserve backup")
	a.inspect(b, "lost-writes-found")
	b.choose("Rehearse")
	a.inspect(b, "lost-writes-rehearse")
	b.choose("Rehearse")
	b.check("keys", "default/invoices")
	a.inspect(b, "lost-writes-plan")
	b.choose("Review the restore")
	b.requireText("--use-backup-key KEY")
	b.fillIn("reason", "recover lost writes")
	a.inspect(b, "lost-writes-restore")
	b.submit("Restore")
	b.requireText("No changes have been made yet.")
	a.inspect(b, "lost-writes-requested")
	b.choose("View request")
	b.requireText("needs a second approver")
}

func (a *administration) approveRestore(b *browser) {
	b.openProcedure("Recover lost writes")
	a.inspect(b, "lost-writes-waiting")
	b.choose("Approve")
	b.requireText("default/invoices")
	b.fillIn("reason", "reviewed the plan")
	a.inspect(b, "lost-writes-approve")
	b.submit("Approve")
	b.requireText("The backup was restored.")
	b.requireText("You chose the backup's side.")
	a.inspect(b, "lost-writes-restored")
	b.choose("Continue")
	b.requireText("No backup is known to have writes that the cluster lacks.")
	a.inspect(b, "lost-writes-complete")
}
