package hsmkeys

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/keyenc"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sys/deadline"
)

// ResidentStore is the engine's interface to the keys that an HSM stores as persistent objects.
type ResidentStore interface {
	// GenerateRecordedKey is like keyring.HSM.GenerateKey, but first passes the label of a resident key to record.
	GenerateRecordedKey(ctx context.Context, tenant string, name algs.Name,
		record func(label string) error) (public, blob []byte, err error)
	// DropMarkedKey deletes a key from GenerateRecordedKey, unless the HSM shows that UnmarkKey was called for it.
	DropMarkedKey(ctx context.Context, label string) error
	UnmarkKey(ctx context.Context, label string) error
	// AwaitsKeygen reports whether the HSM is generating a key pair for any node. It does not call the HSM.
	AwaitsKeygen() bool
	// CheckKey verifies a key with a test operation. public is a DER SubjectPublicKeyInfo, or nil for a secret key.
	CheckKey(ctx context.Context, name algs.Name, blob, public []byte) error
	// DropKey deletes the objects of a key that this cluster's records name. A missing object is not an error.
	DropKey(ctx context.Context, label string) error
	// ResidentKeys returns the creator of each object whose label starts with keys.ResidentLabelPrefix, by label.
	ResidentKeys(ctx context.Context) (map[string]keys.Creator, error)
	// DropOrphan deletes objects that no record names. It deletes another cluster's objects only if foreign is true.
	DropOrphan(ctx context.Context, label string, foreign bool) error
}

// KeyPeers calls CheckLocalKey and LocalHSMKeys on another member. An error means that the member did not
// respond.
type KeyPeers interface {
	CheckKey(ctx context.Context, node string, k KeyCheck) (KeyCheckResult, error)
	HSMKeys(ctx context.Context, node string) (NodeHSMKeys, error)
}

// KeyCheck is a request to verify a resident, migrated or adopted key. It is part of the cluster protocol.
type KeyCheck struct {
	Tenant    string    `json:"tenant"` // tenant ID
	Algorithm algs.Name `json:"algorithm"`
	Blob      []byte    `json:"blob"`             // keys.Version.Wrapped
	Public    []byte    `json:"public,omitempty"` // keys.Version.Public
}

// KeyCheckResult is a node's response to a KeyCheck. It is part of the cluster protocol.
type KeyCheckResult struct {
	// Problem states why the node cannot use the key. It is empty if the test operation succeeded.
	Problem string `json:"problem,omitempty"`
	// Busy is set if the problem is that the node's HSM is generating a key.
	Busy bool `json:"busy,omitempty"`
}

// NodeHSMKeys lists the resident key objects in a node's HSM. It is part of the cluster protocol.
type NodeHSMKeys struct {
	Objects map[string]keys.Creator `json:"objects,omitempty"` // by label
	// Problem states why the node could not list the objects.
	Problem string `json:"problem,omitempty"`
	// Creating reports whether the node is creating a resident key, whose object exists before its record does.
	Creating bool `json:"creating,omitempty"`
	// Unusable lists the key versions that failed their latest periodic verification on the node.
	Unusable []UnusableKey `json:"unusable,omitempty"`
}

// UnusableKey is a key version that a node cannot use.
type UnusableKey struct {
	Tenant  string `json:"tenant"` // tenant name
	Key     string `json:"key"`
	KeyID   string `json:"key_id"`
	Version int    `json:"version"`
	Problem string `json:"problem"`
}

// keyCheckTimeout limits the verification of one key. It leaves time to commit within the 10-second request timeout.
const keyCheckTimeout = 6 * time.Second

// A member that is generating a key is asked again after busyMemberPause, for as long as a generation may take.
const (
	busyMemberPause   = 250 * time.Millisecond
	busyMemberTimeout = 10 * time.Minute
)

const opHSMKey = "engine.hsm-key"

// AwaitsKeygen reports whether the HSM is generating a key pair for any node.
func (s *Service) AwaitsKeygen() bool {
	return s.resident.store != nil && s.resident.store.AwaitsKeygen()
}

// CheckLocalKey verifies a key on this node with a test operation.
func (s *Service) CheckLocalKey(ctx context.Context, k KeyCheck) KeyCheckResult {
	v := &keys.Version{Tenant: k.Tenant, Algorithm: k.Algorithm, Wrapped: k.Blob, Public: k.Public}
	wasGenerating := s.AwaitsKeygen()
	if wasGenerating { // respond before the caller gives up
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.base.Timeout(keyCheckTimeout)/2)
		defer cancel()
	}
	err := s.checkLocalKey(ctx, v)
	busy := fault.Of(err).Retryable() && (wasGenerating || s.AwaitsKeygen())
	return KeyCheckResult{Problem: describeProblem(err), Busy: busy}
}

// checkLocalKey verifies the key of a resident, migrated or adopted version on this node with a test operation. It
// reads only the version's Tenant, Algorithm, Wrapped and Public fields.
func (s *Service) checkLocalKey(ctx context.Context, v *keys.Version) error {
	return s.CheckKeyOf(ctx, s.tenantName(v.Tenant), v)
}

// CheckKeyOf is like checkLocalKey, but takes the tenant's name, because the tenant may exist only in a backup.
func (s *Service) CheckKeyOf(ctx context.Context, tenantName string, v *keys.Version) (err error) {
	if v.Adopted() {
		return s.checkAdopted(ctx, tenantName, v)
	}
	if s.resident.store == nil {
		return fault.New(fault.KeyState, opHSMKey, "the node's HSM does not support resident keys")
	}
	var spki []byte
	if len(v.Public) != 0 {
		if spki, err = keyenc.MarshalSPKI(v.Algorithm, v.Public); err != nil {
			return fault.Wrap(fault.Internal, opHSMKey, "", err)
		}
	}
	return s.resident.store.CheckKey(ctx, v.Algorithm, v.Wrapped, spki)
}

// describeProblem returns the part of an error that may leave the node, or "" if err is nil.
func describeProblem(err error) string {
	if err == nil {
		return ""
	}
	if f, ok := errors.AsType[*fault.Error](err); ok && f.Detail != "" {
		return f.Detail
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return "the HSM did not respond in time"
	}
	return "the HSM operation failed (" + fault.Of(err).Code() + ")"
}

// CheckOnEveryMember verifies that every member can use the resident or adopted key of v, which has not been proposed
// yet. Standbys are not asked; they test the key after they have replicated it.
//
// Its error names each node that failed and the cause. The kind is fault.Conflict if a node cannot use the key, and
// fault.Unavailable if the only failures are unreachable nodes. It waits for a node that is generating another key,
// and fails with fault.HSMUnavailable after busyMemberTimeout.
func (s *Service) CheckOnEveryMember(ctx context.Context, v *keys.Version) error {
	return whenHSMIsFree(ctx, func() error { return s.checkMembersOnce(ctx, v) })
}

// whenHSMIsFree repeats a step of a key creation while another node's key generation may be occupying the HSM.
func whenHSMIsFree(ctx context.Context, step func() error) error {
	defer deadline.Pause(ctx)()
	for giveUp := time.After(busyMemberTimeout); ; {
		err := step()
		if fault.Of(err) != fault.HSMUnavailable {
			return err
		}
		select {
		case <-time.After(busyMemberPause):
		case <-giveUp:
			return err
		case <-ctx.Done():
			return err
		}
	}
}

func (s *Service) checkMembersOnce(ctx context.Context, v *keys.Version) error {
	k := KeyCheck{Tenant: v.Tenant, Algorithm: v.Algorithm, Blob: v.Wrapped, Public: v.Public}
	ctx, cancel := context.WithTimeout(ctx, s.base.Timeout(keyCheckTimeout))
	defer cancel()
	var problems []string
	var causes []error
	kind, fix := fault.Unavailable, "retry when every node is running, or remove nodes that are permanently lost"
	for _, r := range AskMembers(s, false, func() KeyCheckResult { return s.CheckLocalKey(ctx, k) },
		func(node string) (KeyCheckResult, error) { return s.resident.peers.CheckKey(ctx, node, k) }) {
		switch {
		case r.Err != nil:
			problems, causes = append(problems, "node "+r.Name+" is unreachable"), append(causes, r.Err)
		case r.Response.Busy:
			return fault.New(fault.HSMUnavailable, opHSMKey, "node "+r.Name+" cannot test the key: "+r.Response.Problem)
		case r.Response.Problem != "":
			problems = append(problems, fmt.Sprintf("node %s cannot use it (%s)", r.Name, r.Response.Problem))
			kind, fix = fault.Conflict, "check that the HSM supports the algorithm and, if only some nodes failed, "+
				"that all nodes use the same HSM partition or HA group"
		}
	}
	if len(problems) == 0 {
		return nil
	}
	return fault.Wrap(kind, opHSMKey,
		"every node must be able to use the key, but "+strings.Join(problems, " and ")+"; "+fix, errors.Join(causes...))
}

// memberResponse is one member's response in AskMembers. err is set if the member did not respond.
type memberResponse[R any] struct {
	Name     string
	Response R
	Err      error
}

// AskMembers concurrently calls local for this node and remote for every other active member, including the standbys
// only if standbys is true. This node comes first in the result.
func AskMembers[R any](
	e *Service, standbys bool, local func() R, remote func(node string) (R, error),
) []memberResponse[R] {
	view := e.store.View()
	others := slices.DeleteFunc(view.Members(), func(m *entity.Member) bool {
		return m.Status != entity.MemberActive || m.ID == e.nodes.ID || m.Standby && !standbys
	})
	list := make([]memberResponse[R], 1+len(others))
	var calls sync.WaitGroup
	for i, m := range others {
		r := &list[1+i]
		r.Name = m.Name
		if e.resident.peers == nil {
			r.Err = errors.New("this node has no cluster port")
			continue
		}
		calls.Go(func() { r.Response, r.Err = remote(m.ID) })
	}
	list[0].Name = e.nodes.Name(e.nodes.ID)
	list[0].Response = local()
	calls.Wait()
	return list
}
