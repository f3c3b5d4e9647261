//go:build lifecycle

package lifecycletest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// restoreInPlace restores an earlier backup of this site or of a predecessor, and sometimes undoes that.
func restoreInPlace(w *world) {
	b := w.pickReadableBackup()
	undo := &backup{model: w.model.clone(), site: w.site, undoes: true}
	if undo.id = w.restore(b).Before; w.oneIn(2) {
		w.checkInvariants()
		w.restore(undo)
	}
}

// restoreNewerBackup rebuilds the site from a backup, uses the new site, and then restores a later backup of the lost
// site in place.
func restoreNewerBackup(w *world) {
	c := w.enabledContext()
	active := func(v *version) bool { return v.context == c.contextID && v.key == "" && v.active }
	w.rotateContext(c)
	shared := find(w.model.versions, active)
	backUp(w)
	older := w.backups[len(w.backups)-1]

	w.destroySecret()
	w.rotateContext(c)
	if w.oneIn(2) {
		w.destroy([]*version{shared})
	}
	revokeAccess(w)
	replaceKMIPObject(w)
	deleteTenant(w)
	w.awaitRound() // erases the secret version and the KMIP object
	backUp(w)
	newer := w.backups[len(w.backups)-1]

	if !w.restoreWith(older, w.copyHSM(pick(w, w.running()))) {
		w.t.Fatal("the surviving HSM lacks a master key")
	}
	pick(w, []func(*keyContext){w.encrypt, w.rotateContext})(w.model.context(c.contextID))
	w.issueCredential()
	w.restore(newer)
}

// pickReadableBackup picks a backup whose master key is not retired.
func (w *world) pickReadableBackup() *backup {
	held := masterKeysOf(w.masterKeys(), anyKey)
	return w.pickBackup(func(b *backup) bool { return held[b.encryptedUnder] != 0 })
}

func (w *world) restoreRequest(b *backup) wire.RestoreBackupRequest {
	return wire.RestoreBackupRequest{Force: true, NewCluster: b.site != w.site, Reason: "test"}
}

// restore forces an in-place restore. It verifies that the restore keeps the operator's session, rotates no key and
// leaves nothing for a repetition to do.
func (w *world) restore(b *backup) (report wire.BackupReport) {
	w.note("restore %s of site %d on site %d", b.id, b.site, w.site)
	w.awaitApplied(w.entryNode(), operatorTenant) // logs in, if necessary
	session := w.sessions[operatorTenant]
	w.operator("restore "+b.id, func(c *client.Client) error {
		attempt, err := c.RestoreBackup(w.ctx, b.id, w.restoreRequest(b))
		if report = attempt; err != nil && strings.Contains(err.Error(), "repeat it") {
			return pending("%v", err)
		}
		return err
	})
	w.awaitApplied(w.entryNode(), operatorTenant)
	if w.sessions[operatorTenant] != session {
		w.t.Fatal("the restore revoked the operator's session")
	}
	w.operator("rehearse "+b.id, func(c *client.Client) error {
		again, err := c.RehearseBackup(w.ctx, b.id, wire.RehearseBackupRequest{})
		if left := slices.Concat(again.Added, again.Changed, again.Skipped); len(left) > 0 {
			return fmt.Errorf("the restore is incomplete: %q", left)
		}
		return err
	})
	clear(w.appTokens) // the applications may be newer than the backup, and thus disabled
	w.model.restoreContexts(b, w.observe())
	w.model.restoreKeys(&b.model)
	w.model.restoreCredentials(&b.model, b.site == w.site)
	w.model.restoreObjects(&b.model)
	w.model.restoreTenants(&b.model)
	w.checkNoRotation()
	return report
}

// restoreContexts disables the contexts that are disabled in a backup. A deleted context stays deleted.
func (m *model) restoreContexts(b *backup, actual *model) {
	for _, c := range m.contexts {
		old, got := b.model.context(c.contextID), actual.context(c.contextID)
		switch {
		case old == nil || old.born != c.born || got == nil:
		case old.disabled:
			c.disabled, c.rolledBack = true, c.rolledBack || !c.disabled
		case c.rolledBack && (b.undoes || !got.disabled):
			// Any backup of this site that has the context's latest change undoes a rollback. The model does not track changes.
			c.disabled, c.rolledBack = false, false
		}
	}
}

// restoreKeys adds the lost versions of keys and secrets, and applies the lost rotations and destructions.
func (m *model) restoreKeys(b *model) {
	for _, old := range cloneAll(b.versions) {
		if m.version(old.id) != nil {
			continue
		}
		current := find(m.versions, func(v *version) bool { return v.active && v.sameKey(old) })
		if old.active = old.active && current != nil && current.number < old.number; old.active {
			current.active = false
		}
		m.versions = append(m.versions, old)
	}
	for _, old := range b.versionsIn(destroyed) {
		v := m.version(old.id)
		if v.state != live {
			continue
		}
		v.state, v.active = scheduled, false
	}
	for _, old := range cloneAll(b.secrets) {
		same := func(s *secretVersion) bool { return s.tenant == old.tenant && s.number == old.number }
		if s := find(m.secrets, same); s != nil {
			s.destroyed = s.destroyed || old.destroyed
		} else {
			m.secrets = append(m.secrets, old)
		}
	}
}

// startHistory records a site restore or a promotion, which reserves version numbers and rotates no key.
func (w *world) startHistory() {
	w.model.reserved = slices.Clone(tenants)
	w.operator("dismiss the lost backups", w.dismissLostBackups)
	w.checkNoRotation()
}

// dismissLostBackups lifts the guards for the unseen writes of backups, which can still be restored afterward.
func (w *world) dismissLostBackups(c *client.Client) error {
	list, err := c.Backups(w.ctx)
	if err != nil {
		return err
	}
	if list.Unchecked {
		return pending("the backup targets are not checked yet")
	}
	for _, b := range list.Backups {
		if b.Held {
			_, err := c.DismissBackup(w.ctx, b.ID, wire.DismissBackupRequest{Reason: "test"})
			return cmp.Or(ignore(err, "conflict"), pending("%s was held", b.ID)) // a dismissal covers earlier backups too
		}
	}
	return nil
}

// checkNoRotation verifies that a recovery has created no key version. The periodic tasks may still rotate a key whose
// master key was replaced, for example in a context that a restore has enabled.
func (w *world) checkNoRotation() {
	w.t.Helper()
	w.awaitRound()
	list := w.masterKeys()
	for _, v := range w.observe().versions {
		due := func(old *version) bool {
			return old.active && old.sameKey(v) && old.generation != activeGeneration(list, v.context.tenant)
		}
		if !w.seenVersions[v.id] && !slices.ContainsFunc(w.model.versions, due) {
			w.t.Fatalf("the recovery created key version %v", v)
		}
	}
}
