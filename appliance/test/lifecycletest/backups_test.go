//go:build lifecycle

package lifecycletest

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"syscall"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

func backUp(w *world) {
	list := w.awaitRewrap()
	active := find(list.Generations, func(g wire.MasterKey) bool { return g.Generation == list.Active })
	b := &backup{
		model: w.model.clone(), site: w.site, shares: w.custodians, encryptedUnder: active.KCV,
		listed: masterKeysOf(list, anyKey), needed: masterKeysOf(list, inUse),
		withVersions: masterKeysOf(list, hasVersions),
	}
	w.operator("back up", func(c *client.Client) error {
		run, err := c.CreateBackup(w.ctx, wire.CreateBackupRequest{})
		b.id, b.file = run.Backup, filepath.Join(w.backupDir(), run.Backup+".csbackup")
		return retryConflict(err) // another backup may be running
	})
	w.note("created %s", b.id)
	w.backups = append(w.backups, b)
}

func copyHSM(w *world) { w.hsmCopies = append(w.hsmCopies, w.copyHSM(pick(w, w.running()))) }

func (w *world) copyHSM(n *node) hsmCopy {
	name := w.uniqueName("hsm")
	c := hsmCopy{name, filepath.Join(w.dir, name), masterKeysOf(w.masterKeys(), anyKey)}
	w.note("copy the HSM of %s to %s, with generations %v", n.name, name, c.keys.missingFrom(nil))
	w.cloneHSM(n.dir, c.dir)
	return c
}

// pickBackup picks a suitable backup, preferably the newest, and creates one if there is none.
func (w *world) pickBackup(suitable func(*backup) bool) *backup {
	if find(w.backups, suitable) == nil {
		backUp(w)
	}
	list := filter(w.backups, suitable)
	if w.oneIn(3) {
		return list[len(list)-1]
	}
	return pick(w, list)
}

// restoreSite restores a backup on a new host, with a surviving HSM or an older copy, and discards the old cluster.
func restoreSite(w *world) {
	b := w.pickBackup(func(*backup) bool { return true })
	surviving := w.copyHSM(pick(w, w.running()))
	for _, hsm := range []hsmCopy{pick(w, append(slices.Clone(w.hsmCopies), surviving, surviving)), surviving} {
		if w.restoreWith(b, hsm) {
			return
		}
	}
	backUp(w) // the backup needs a retired master key
	w.restoreWith(w.backups[len(w.backups)-1], surviving)
}

// restoreWith restores a site if the HSM has the master keys that the backup needs. Otherwise it verifies that the
// restore fails or names the missing keys, and keeps the old cluster.
func (w *world) restoreWith(b *backup, hsm hsmCopy) (restored bool) {
	n, missing := w.newNode(), b.needed.missingFrom(hsm.keys)
	w.note("restore %s on %s with %s, which lacks the needed generations %v", b.id, n.name, hsm.name, missing)
	w.cloneHSM(hsm.dir, n.dir)
	p := w.launch(n, "", "restore", "--config", n.config, b.file)
	if len(missing) == 0 {
		w.succeed(p)
		w.replaceSite(n, b, p.Output.String(), b.listed.missingFrom(hsm.keys))
		return true
	}
	if w.wait(p) != nil {
		return false
	}
	for _, generation := range missing {
		if !regexp.MustCompile(fmt.Sprintf(`(?i)generation %d\b`, generation)).MatchString(p.Output.String()) {
			w.t.Fatalf("restore succeeded and did not report the missing generation %d:\n%s", generation, p.tail())
		}
	}
	return false
}

// replaceSite switches to a restored node and resets the model to the backup. It abandons the unused generations that
// the HSM lacks.
func (w *world) replaceSite(n *node, b *backup, report string, lost []uint32) {
	w.halt(syscall.SIGKILL, w.running()...)
	w.members, w.site = []*node{n}, w.site+1
	w.model, w.custodians = b.model.clone(), b.shares
	w.credential = filepath.Join(n.dir, credentialFile)
	w.markLostKeys(n, report)
	w.backups = w.backups[:slices.Index(w.backups, b)+1]
	clear(w.sessions)
	clear(w.appTokens)
	w.start(n)
	for _, generation := range lost {
		w.operator("dismiss the lost backups", w.dismissLostBackups)
		w.retire(generation, wire.RetireMasterKeyRequest{Abandon: true})
	}
	w.startAll()
	w.startHistory()
	w.growCluster()
}

// ceremony creates a recovery key with 3 of 5 shares. All runs share it, because generating it takes seconds.
var ceremony = sync.OnceValues(func() (string, error) {
	dir := filepath.Join(sharedDir, "ceremony")
	out, err := exec.Command(daemon, "custodians", "new", "--shares", "5", "--needed", "3", dir).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("custodians new: %w\n%s", err, out)
	}
	return dir, nil
})

// recoverWithCustodians restores a site from a backup and three shares, without any HSM of the old cluster.
func recoverWithCustodians(w *world) {
	if !w.custodians {
		setCustodians(w)
	}
	b, n := w.pickBackup(func(b *backup) bool { return b.shares }), w.newNode()
	w.recoverMasterKeys(n, b)
	p := w.launch(n, "", "restore", "--config", n.config, b.file)
	w.succeed(p)
	w.replaceSite(n, b, p.Output.String(), nil)
}

// recoverMasterKeys loads the master keys of a backup into the empty HSM of a node.
func (w *world) recoverMasterKeys(n *node, b *backup) {
	dir, err := ceremony()
	w.must(err)
	w.note("recover %s on %s", b.id, n.name)
	shares, first := "", w.choose(5)
	for i := range 3 {
		shares += w.read(dir, fmt.Sprintf("share-%d.txt", (first+i)%5+1))
	}
	w.succeed(w.launch(n, shares, "recover", "--config", n.config, b.file))
}

// setCustodians wraps the master keys for the custodians.
func setCustodians(w *world) {
	dir, err := ceremony()
	w.must(err)
	w.startAll()
	n := pick(w, w.members)
	w.halt(syscall.SIGTERM, n)
	w.note("set custodians on %s", n.name)
	w.succeed(w.launch(n, "", "custodians", "set", "--config", n.config, filepath.Join(dir, "ceremony.pem")))
	w.startAll()
	w.custodians = true
}
