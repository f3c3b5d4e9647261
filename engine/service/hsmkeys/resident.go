package hsmkeys

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/keyring"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// residentState holds the dependencies and local state for keys that HSMs store as persistent objects.
type residentState struct {
	store ResidentStore
	peers KeyPeers
	// keepsKeys is Config.KeepsKeys.
	keepsKeys bool
	journal   journal
	// discarded holds the labels in the journal that this process has given up. Deleting those needs no marker.
	discarded sync.Map
	// creating counts this node's requests that may have generated a resident key whose record is not committed yet.
	creating atomic.Int64

	verifying sync.Mutex // held during VerifyHSMKeys, and protects checked and checks
	// checked maps each key version ID to the value of checks at the version's latest verification.
	checked map[string]uint64
	checks  uint64
	// failed maps the ID of each key version that failed its latest verification to the cause. The map is immutable.
	failed atomic.Pointer[map[string]string]
}

// warnResident is returned with every new resident key version.
const warnResident = "this is a resident key: it exists only in the HSM, so backups do not contain it and key " +
	"custodians cannot recover it; back it up with the HSM vendor's tools"

// discardTimeout limits the deletion of a resident key whose creation failed.
const discardTimeout = 10 * time.Second

// keyCreation generates the key of a new named key version for one request. If the key is a resident key, it also
// deletes the HSM object when the request definitely failed. The caller must call finish.
type keyCreation struct {
	service *Service
	call    *usecase.Call
	// started is set once the request counts toward residentState.creating.
	started bool
	// label names the resident key of the latest attempt, if any.
	label string
	// interrupted is set if the HSM failed during that attempt, and so may still create the key.
	interrupted bool
}

// BeginCreation returns the keyCreation of a request.
func (s *Service) BeginCreation(c *usecase.Call) *keyCreation {
	return &keyCreation{service: s, call: c}
}

// CreatesResidentKeys reports whether new HSM-protected keys are stored in the HSM, because it cannot wrap them.
func (s *Service) CreatesResidentKeys() bool { return s.resident.keepsKeys }

// Generate generates the key of v. It is called again if a rotation was rejected because of a concurrent one.
func (k *keyCreation) Generate(ctx context.Context, o *keys.NamedKey, v *keys.Version) error {
	e := k.service
	k.discard(ctx)
	k.call.MayHaveCommitted = false
	if o.Protection != keys.HSM {
		return e.keyring.GenerateKeyMaterial(ctx, o, v)
	}
	// The turn includes the checks on every member, which the next generation would block.
	end, err := e.base.HSMKeygen(ctx, k.call, keyring.IsSlowToGenerate(o.Algorithm))
	if err != nil {
		return err
	}
	defer end()
	if !e.resident.keepsKeys {
		if err := e.keyring.GenerateKeyMaterial(ctx, o, v); err != nil || !needsMemberCheck(o, v) {
			return err
		}
		return e.CheckOnEveryMember(ctx, v)
	}
	if err := e.mayCreateResident(o.Tenant); err != nil {
		return err
	}
	if !k.started {
		k.started = true
		e.resident.creating.Add(1)
	}
	if err := e.keyring.GenerateKeyWith(ctx, o, v, k.generateResident); err != nil {
		return err
	}
	if err := e.CheckOnEveryMember(ctx, v); err != nil {
		return err
	}
	if err := whenHSMIsFree(ctx, func() error { return e.resident.endCreation(ctx, k.label) }); err != nil {
		return err
	}
	return ctx.Err() // the outcome of a canceled proposal would be unknown
}

// generateResident generates a resident key, after noting its label in the journal.
func (k *keyCreation) generateResident(ctx context.Context, tenant string, name algs.Name) ([]byte, []byte, error) {
	state := &k.service.resident
	public, blob, err := state.store.GenerateRecordedKey(ctx, tenant, name, func(label string) error {
		k.label = label
		return state.journal.add(label)
	})
	k.interrupted = errors.Is(err, fault.HSMUnavailable)
	return public, blob, err
}

// Finish ends the request and returns its warnings. It keeps the HSM object if the proposal may have been
// committed. If it was not committed after all, the object is listed as an orphan.
func (k *keyCreation) Finish(ctx context.Context, err error) (warnings []string) {
	switch {
	case err == nil && k.label != "":
		warnings = []string{warnResident}
	case err != nil && (!k.call.MayHaveCommitted || fault.Of(err) == fault.NotLeader): // no leader logged the write
		k.discard(ctx)
	}
	if k.started {
		k.service.resident.creating.Add(-1)
	}
	return warnings
}

// discard deletes the resident key of the latest attempt, even if the request was canceled.
func (k *keyCreation) discard(ctx context.Context) {
	e, label := k.service, k.label
	k.label = ""
	if label == "" || e.store.View().LabelInUse(label) {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), discardTimeout)
	defer cancel()
	// This node chose the random label. The objects need not carry the cluster's ID, which some HSMs cannot store.
	err := e.resident.store.DropOrphan(ctx, label, true)
	if err == nil && !k.interrupted {
		err = e.resident.endCreation(ctx, label)
	}
	if err != nil {
		e.resident.discarded.Store(label, true)
		e.log.Warn("failed to delete the HSM object of a key that was not created; retrying",
			"label", label, "error", errors.Join(err, e.resident.journal.add(label)))
	}
}

// mayCreateResident runs the state machine's checks early, so that the HSM does not generate a key that is then
// rejected.
func (s *Service) mayCreateResident(tenantID string) error {
	tenant := s.store.View().Tenant(tenantID)
	if limit := tenant.Record().EffectiveSettings().MaxResidentKeys(); tenant.ResidentCount() >= int(limit) {
		return fault.New(fault.Conflict, opHSMKey, fmt.Sprintf("the tenant has reached its limit of %d resident key "+
			"versions; raise resident_key_limit in the tenant's settings, or destroy unused versions, which count "+
			"until their waiting period has passed", limit))
	}
	return nil
}
