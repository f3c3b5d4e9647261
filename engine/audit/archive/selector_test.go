package archive

import (
	"bytes"
	"errors"
	"testing"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/checkpoint"
)

func TestSelectorWaitsForCosignatures(t *testing.T) {
	s := newSite(t)
	check(t, s.add(2))
	s.policy = bytes.Replace(s.policy, []byte("quorum none"), []byte("quorum node-1"), 1)
	policy, err := checkpoint.ParsePolicy(s.policy)
	check(t, err)
	cosigned := s.notary.Newest()
	bare, now := *cosigned, hour(1)
	bare.Text, _, _ = bytes.Cut(bare.Text, []byte("— cryptoserve/bank/a/witness "))

	var selector Selector
	selector.Observe(&bare, policy, now)
	if got, waiting := selector.Select(now); got != nil || !waiting {
		t.Error("did not wait after a restart")
	}
	selector.Observe(cosigned, policy, now)
	if got, waiting := selector.Select(now); got != cosigned || waiting {
		t.Error("held back a cosigned checkpoint")
	}
	selector.Observe(&bare, policy, now)
	if got, waiting := selector.Select(now); got != cosigned || !waiting {
		t.Error("did not prefer the cosigned checkpoint")
	}
	now = now.Add(cosignatureWait)
	selector.Observe(&bare, policy, now)
	if got, waiting := selector.Select(now); got != &bare || waiting || selector.Cosigned() != cosigned {
		t.Error("did not fall back to the newest checkpoint")
	}

	clear(s.store.files)
	check(t, s.Sync(t.Context(), s.notary, &bare, s.policy))
	s.expect(s.store, Check{}, audit.Incomplete, "next cosigned upload")
}

func TestFlushArchivesAllOrNothing(t *testing.T) {
	s := newSite(t)
	check(t, s.add(2))
	earlier := s.notary.Newest()
	check(t, s.add(4))
	clear(s.store.files)
	check(t, s.Flush(t.Context(), s.notary, earlier, s.policy))
	if err := s.Flush(t.Context(), s.notary, s.notary.Newest(), s.policy); !errors.Is(err, errBacklog) {
		t.Errorf("got %v, want errBacklog", err)
	}
	s.expect(s.store, Check{}, audit.Verified, "records 1 to 2")
}
