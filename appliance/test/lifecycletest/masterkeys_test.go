//go:build lifecycle

package lifecycletest

import (
	"cmp"
	"slices"
	"strings"
	"syscall"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/record/keys"
)

// clusterWide is the owner of the master keys that belong to no tenant.
const clusterWide = ""

func rotateClusterMasterKey(w *world) { w.rotateWithInterruption(clusterWide) }
func rotateTenantMasterKey(w *world)  { w.rotateWithInterruption(pick(w, tenants)) }
func retireClusterMasterKey(w *world) { w.retireOneOf(clusterWide) }

func retireTenantMasterKey(w *world) {
	owner := pick(w, tenants)
	if list := replaced(w.masterKeys(), tenants...); len(list) > 0 {
		owner = pick(w, list).Tenant
	}
	w.retireOneOf(owner)
}

// rotation is a master key rotation in progress.
type rotation struct {
	request wire.RotateMasterKeyRequest
	after   uint32   // the newest generation before the rotation
	objects []string // the HSM objects before the rotation
}

func (w *world) newRotation(owner string, rotateKeys bool) rotation {
	w.note("rotate the master key of %s, rotate keys: %t", cmp.Or(owner, "the cluster"), rotateKeys)
	if rotateKeys {
		w.model.expectKeyRotation(owner)
	}
	request := wire.RotateMasterKeyRequest{Tenant: owner, RotateKeys: rotateKeys, Force: true}
	return rotation{request, newest(w.masterKeys()).Generation, w.hsmObjects(w.members...)}
}

// rotateWithInterruption rotates a master key, and sometimes kills a node while the rotation is in progress.
func (w *world) rotateWithInterruption(owner string) {
	r := w.newRotation(owner, w.oneIn(2))
	w.beginRotation(r)
	if w.oneIn(3) {
		w.halt(syscall.SIGKILL, pick(w, w.running()))
	}
	w.finishRotation(r)
}

func (w *world) beginRotation(r rotation) {
	w.operator("rotate the master key", func(c *client.Client) error {
		list, err := c.MasterKeys(w.ctx)
		if err != nil || newest(list).Generation > r.after {
			return err
		}
		return errOf(c.RotateMasterKey(w.ctx, r.request))
	})
}

// finishRotation waits until the new master key is active and protects all stored keys.
func (w *world) finishRotation(r rotation) {
	w.awaitActivation(r)
	w.awaitRewrap()
}

// awaitActivation waits until the new master key is active, and verifies that it was never used before.
func (w *world) awaitActivation(r rotation) {
	w.startAll()
	if w.deriveOnly && len(w.members) > 1 {
		generated := func(list wire.MasterKeys) bool { return newest(list).KCV != "" }
		w.awaitMasterKeys("the master key is generated", generated)
		w.replicateHSMObjects(r.objects, w.members...)
	}
	key := newest(w.awaitMasterKeys("the master key becomes active", func(list wire.MasterKeys) bool {
		return newest(list).Generation > r.after && newest(list).Protects
	}))
	w.note("generation %d is active", key.Generation)
	if w.seenKeys[key.KCV] != 0 {
		w.t.Fatalf("the new master key of generation %d is an old one: check value %s", key.Generation, key.KCV)
	}
	w.seenKeys[key.KCV] = key.Generation
}

// awaitRewrap waits until all stored keys and secrets are encrypted under an active master key.
func (w *world) awaitRewrap() wire.MasterKeys {
	stored := func(need wire.MasterKeyNeed) bool {
		return need.What == keys.NeedSealedKey || need.What == keys.NeedSecret
	}
	return w.awaitMasterKeys("stored keys are rewrapped", func(list wire.MasterKeys) bool {
		return !slices.ContainsFunc(list.Generations, func(g wire.MasterKey) bool {
			return !g.Protects && slices.ContainsFunc(g.NeededBy, stored)
		})
	})
}

// retireOneOf retires a replaced master key of an owner. On the way, it verifies that a key in use cannot be retired.
func (w *world) retireOneOf(owner string) {
	unused := func(g wire.MasterKey) bool { return !inUse(g) }
	w.awaitRewrap()
	if used := filter(replaced(w.masterKeys(), owner), inUse); len(used) > 0 {
		g := pick(w, used)
		if w.tryRetire(g.Generation, true) {
			w.t.Fatalf("generation %d was retired although %d key versions need it", g.Generation, g.KeyVersions)
		}
		if w.oneIn(2) {
			w.destroy(filter(w.model.versions, func(v *version) bool { return v.generation == g.Generation }))
		}
	}
	for !slices.ContainsFunc(replaced(w.masterKeys(), owner), unused) {
		r := w.newRotation(owner, false)
		w.beginRotation(r)
		w.finishRotation(r)
	}
	if w.oneIn(2) {
		backUp(w)
	}
	g := pick(w, filter(replaced(w.masterKeys(), owner), unused))
	b := find(w.backups, func(b *backup) bool { return b.encryptedUnder == g.KCV || b.withVersions[g.KCV] != 0 })
	if b != nil && w.tryRetire(g.Generation, false) {
		w.t.Fatalf("generation %d was retired without confirmation although %s needs it", g.Generation, b.id)
	}
	w.retire(g.Generation, wire.RetireMasterKeyRequest{LoseBackups: true, DeleteInherited: true})
}

// tryRetire reports whether the cluster accepts the retirement of a generation.
func (w *world) tryRetire(generation uint32, loseBackups bool) (accepted bool) {
	w.operator("try to retire a master key", func(c *client.Client) error {
		request := wire.RetireMasterKeyRequest{LoseBackups: loseBackups, DeleteInherited: true}
		_, err := c.RetireMasterKey(w.ctx, decimal(generation), request)
		if err != nil && strings.Contains(err.Error(), "less than 10 minutes ago") {
			return pending("%v", err) // a temporary conflict, which would hide a missing check
		}
		accepted = err == nil
		return ignore(err, "conflict")
	})
	return accepted
}

// retire retires a generation that no key version needs, and waits until every HSM has deleted it.
func (w *world) retire(generation uint32, request wire.RetireMasterKeyRequest) {
	w.note("retire generation %d", generation)
	of := func(list wire.MasterKeys) wire.MasterKey {
		return find(list.Generations, func(g wire.MasterKey) bool { return g.Generation == generation })
	}
	w.operator("retire generation "+decimal(generation), func(c *client.Client) error {
		list, err := c.MasterKeys(w.ctx)
		if err != nil || of(list).RetiredAt != "" {
			return err
		}
		return retryConflict(errOf(c.RetireMasterKey(w.ctx, decimal(generation), request)))
	})
	w.awaitMasterKeys("the HSMs delete the master key", func(list wire.MasterKeys) bool {
		return !slices.ContainsFunc(of(list).Nodes, func(n wire.MasterKeyNode) bool { return n.Holds })
	})
}

func (w *world) masterKeys() wire.MasterKeys {
	w.t.Helper()
	return w.awaitMasterKeys("list master keys", func(wire.MasterKeys) bool { return true })
}

func (w *world) awaitMasterKeys(what string, done func(wire.MasterKeys) bool) (list wire.MasterKeys) {
	w.t.Helper()
	w.operator(what, func(c *client.Client) (err error) {
		if list, err = c.MasterKeys(w.ctx); err == nil && !done(list) {
			return pending("%+v", list)
		}
		return err
	})
	return list
}

// newest returns the newest generation, ignoring canceled rotations.
func newest(list wire.MasterKeys) wire.MasterKey {
	kept := filter(list.Generations, func(g wire.MasterKey) bool { return g.ActiveAt != "" || g.RetiredAt == "" })
	return kept[len(kept)-1]
}

// activeGeneration returns the generation under which a tenant creates keys.
func activeGeneration(list wire.MasterKeys, tenant string) uint32 {
	own := find(list.Generations, func(g wire.MasterKey) bool { return g.Protects && g.Tenant == tenant })
	return cmp.Or(own.Generation, list.Active)
}

// replaced returns the candidates for retirement. Generation 1 can never be retired.
func replaced(list wire.MasterKeys, owners ...string) []wire.MasterKey {
	return filter(list.Generations, func(g wire.MasterKey) bool {
		former := g.ActiveAt != "" && g.RetiredAt == "" && !g.Protects
		return former && g.Generation > 1 && slices.Contains(owners, g.Tenant)
	})
}
