package hsmkeys

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"cryptoserve/engine/record/keys"
)

// concurrentKeyChecks is the number of keys that CheckKeysOn tests at a time, to hide the latency to another site.
const concurrentKeyChecks = 8

// CheckKeysOn tests every resident, migrated and adopted key on a member. It describes the first failure as a predicate
// such as "cannot use key K", and returns "" if there is none.
func (s *Service) CheckKeysOn(ctx context.Context, node string) string {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var first string
	var once sync.Once
	fail := func(problem string) { once.Do(func() { first = problem; cancel() }) }
	var checks sync.WaitGroup
	slots := make(chan struct{}, concurrentKeyChecks)
	for _, v := range s.verifiedVersions(s.store.View()) {
		slots <- struct{}{}
		checks.Go(func() {
			defer func() { <-slots }()
			switch result, err := s.checkKeyOn(ctx, node, v); {
			case err != nil:
				fail("did not finish the test of its HSM keys")
			case result.Problem != "":
				fail(fmt.Sprintf("cannot use version %d of key %s of tenant %s (%s)", v.Number, v.KeyName,
					s.tenantName(v.Tenant), result.Problem))
			}
		})
	}
	checks.Wait()
	return first
}

// checkKeyOn tests the key of one version on a member, which may be this node.
func (s *Service) checkKeyOn(ctx context.Context, node string, v *keys.Version) (KeyCheckResult, error) {
	ctx, cancel := context.WithTimeout(ctx, s.base.Timeout(keyCheckTimeout))
	defer cancel()
	k := KeyCheck{Tenant: v.Tenant, Algorithm: v.Algorithm, Blob: v.Wrapped, Public: v.Public}
	switch {
	case node == s.nodes.ID:
		return s.CheckLocalKey(ctx, k), nil
	case s.resident.peers == nil:
		return KeyCheckResult{}, errors.New("this node has no cluster port")
	}
	return s.resident.peers.CheckKey(ctx, node, k)
}
