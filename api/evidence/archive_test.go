package evidence

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"cryptoserve/cluster/state"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/auditquery"
	"cryptoserve/tools/dev/testenv"
)

// archiveCase continues an archivedSite from minute 1, and includes the theft.
type archiveCase struct {
	run       func(s *archivedSite)
	other     string // the status of row b, as expectRows has it
	inSummary string
}

// theft has the thief read row a at minute 12.
func (s *archivedSite) theft() {
	s.log(1, decrypt(12, 1))
	s.upload(13)
}

func (s *archivedSite) expire(at, node int, upTo uint64) {
	resource := fmt.Sprintf("audit-1.ndjson, records up to %d, last hash 00", upTo)
	s.log(node, event{Time: minute(at), Action: "audit.remove", Resource: resource, Result: audit.Success})
}

func (s *archivedSite) lastRecord(node int) uint64 { return s.nodes[s.ids[node]].log.Status().Sequence }

var archiveCases = map[string]archiveCase{
	"complete": {func(s *archivedSite) {
		s.theft()
		s.upload(23)
	}, "not read", "ends at 2026-01-01T00:22:59Z"},
	"ends before the last change": {func(s *archivedSite) {
		s.theft()
		s.upload(21)
		s.advance(minute(23))
		s.beat(audit.HeartbeatInterval, s.ids[0], s.ids[1])
	}, "unproven", "--last-change 2026-01-01T00:20:59Z"},
	"ends within the period": {(*archivedSite).theft, "unproven", "--last-change 2026-01-01T00:12:59Z"},
	"a clock that is ahead does not extend a log": {func(s *archivedSite) {
		s.theft()
		for node := range s.ids {
			s.logAhead(node, use(30, "sign"))
		}
		s.sync(s.ids...)
	}, "unproven", "ends at 2026-01-01T00:13:0"},
	"edited row": {func(s *archivedSite) {
		s.theft()
		s.log(2, encrypt(21, 2))
		s.upload(23)
	}, "changed", ""},
	"message key in the first file": {func(s *archivedSite) {
		s.addNode(2)
		s.log(3, use(3, "message-key"))
		s.upload(4)
		s.upload(5) // without the first file, the log still starts before the period
		s.theft()
		s.upload(23)
	}, "unproven", "obtained a key"},
	"message key before the last change": {func(s *archivedSite) {
		s.theft()
		s.log(2, use(21, "message-key").by("app_other"))
		s.upload(23)
	}, "unproven", "obtained a key"},
	"message key and plain encryption after the last change": {func(s *archivedSite) {
		s.theft()
		s.upload(23)
		s.log(2, use(24, "message-key"), use(24, "encrypt").unnamed())
		s.upload(25)
	}, "not read", ""},
	"message key from a clock that was ahead": {func(s *archivedSite) {
		s.logAhead(2, use(30, "message-key"))
		s.theft()
		s.upload(23)
	}, "unproven", "obtained a key"},
	"message key from a clock that stays ahead": {func(s *archivedSite) {
		s.theft()
		s.logAhead(2, use(73, "sign"))
		s.sync(s.ids[2])
		s.logAhead(2, use(74, "message-key"))
		s.sync(s.ids[2])

		s.advance(minute(23))
		s.logAhead(2, use(83, "sign"))
		s.sync(s.ids[2])
		s.beat(audit.HeartbeatInterval, s.ids[:2]...)
	}, "unproven", "obtained a key"},
	"expired message key in the middle of a log": {func(s *archivedSite) {
		s.log(2, use(3, "message-key"))
		s.upload(4)
		s.upload(5)
		s.expire(6, 2, s.lastRecord(2))
		s.theft()
		s.upload(23)
	}, "unproven", "obtained a key"},
	"expired message key in the first file": {func(s *archivedSite) {
		s.addNode(2)
		s.log(3, use(3, "message-key"))
		s.upload(4)
		s.upload(5)
		s.expire(6, 3, s.lastRecord(3))
		s.theft()
		s.upload(23)
	}, "unproven", "obtained a key"},
	"expired message key of a removed node": {func(s *archivedSite) {
		s.log(2, use(2, "message-key"))
		s.shutDown(2, 2)
		s.removeNode(3, 2)
		s.upload(4)
		s.upload(5)
		s.expire(6, 1, s.lastRecord(1))
		s.theft()
		s.upload(23)
	}, "unproven", "obtained a key"},
	"member without uploads": {func(s *archivedSite) {
		s.theft()
		s.addNode(14)
		s.advance(minute(23))
		s.beat(audit.HeartbeatInterval, s.ids[:3]...)
	}, "unproven", "no verified records of this member"},
	"member that the policy lacks": {func(s *archivedSite) {
		s.policy = s.currentPolicy()
		s.theft()
		s.addNode(14)
		s.upload(15)
		s.upload(23)
	}, "unproven", "the trust policy lacks it"},
	"member that only its join shows": {func(s *archivedSite) {
		s.policy = s.currentPolicy()
		s.theft()
		request := []audit.Change{{Object: "join", ID: "join_1", Field: "node", New: "node_late"}}
		s.log(0, event{Time: minute(14), Action: "cluster.join", Result: audit.Success, Changes: request})
		s.log(2, event{Time: minute(21), Action: "cluster.join-complete", Resource: "join_1", Result: audit.Started})
		s.upload(23)
	}, "unproven", "node_late: the archive names this member"},
	"member that joined after the last change": {func(s *archivedSite) {
		s.policy = s.currentPolicy()
		s.theft()
		s.upload(23)
		s.addNode(24)
		s.upload(25)
	}, "not read", ""},
	"node replaced after a shutdown": {func(s *archivedSite) {
		s.shutDown(3, 2)
		s.removeNode(4, 2)
		s.addNode(5)
		s.theft()
		s.upload(23)
	}, "not read", "ends with its shutdown and removal"},
	"removed node that had started again": {func(s *archivedSite) {
		s.shutDown(3, 2)
		s.log(2, use(4, "message-key"))
		s.shutDown(5, 2)
		s.removeNode(6, 2)
		s.theft()
		s.upload(23)
	}, "unproven", "obtained a key"},
	"shutdown without removal": {func(s *archivedSite) {
		s.theft()
		s.shutDown(14, 2)
		s.advance(minute(23))
		s.beat(audit.HeartbeatInterval, s.ids[:2]...)
	}, "unproven", "--last-change 2026-01-01T00:13:59Z"},
	"removal without shutdown": {func(s *archivedSite) {
		s.removeNode(4, 2)
		s.theft()
		s.upload(23)
	}, "unproven", "use an export that starts later"},
	"removal without shutdown has expired": {func(s *archivedSite) {
		s.removeNode(4, 2)
		s.upload(5)
		s.upload(6)
		s.expire(7, 0, s.lastRecord(0))
		s.theft()
		s.upload(23)
	}, "unproven", "use an export that starts later"},
	"restored site, old policy": {func(s *archivedSite) {
		s.policy = s.currentPolicy()
		s.theft()
		s.upload(23)
		s.restoreSite(24)
		s.upload(25)
	}, "not read", ""},
	"restored site, new policy": {func(s *archivedSite) {
		s.theft()
		s.upload(23)
		s.restoreSite(24)
		s.upload(25)
	}, "not read", ""},
	"site restored before the last change": {func(s *archivedSite) {
		s.theft()
		s.restoreSite(21)
		s.upload(23)
	}, "unproven", "site restore or disk rollback at 2026-01-01T00:21:00Z"},
	"disk rollback": {func(s *archivedSite) {
		s.theft()
		s.upload(23)
		for _, n := range s.nodes {
			check(s.t, n.log.RecordFingerprintsSince(minute(60)))
		}
		s.upload(25)
	}, "unproven", "disk rollback at 2026-01-01T01:00:00Z"},
}

func TestArchiveProvesReads(t *testing.T) {
	testenv.Slow(t)
	for name, tt := range archiveCases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newArchivedSite(t)
				tt.run(s)
				expectRows(t, s.target, s.query(), twoRows(), "read 12-12, "+tt.other, tt.inSummary)
				s.expectNoGainFromDeletion(s.query(), twoRows)
			})
		})
	}
}

func TestArchiveWithLostFiles(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		s := newArchivedSite(t)
		expired := s.lastRecord(2)
		s.upload(5)
		s.expire(6, 2, expired)
		s.theft()
		s.upload(23)

		expect := func(want, inSummary string) {
			t.Helper()
			expectRows(t, s.target, s.query(), twoRows(), "read 12-12, "+want, inSummary)
		}
		files := s.files(2)

		expect("not read", "a disk rollback or a clock correction")
		expectRows(t, filepath.Join(s.target, archiveDirName), s.query(), twoRows(), "read 12-12, not read", "")

		check(t, os.Remove(files[0]))
		expect("unproven", s.ids[2]+": records 1 to ")

		check(t, os.Truncate(files[1], 10))
		expect("unproven", "the file is damaged")

		stranger := s.query()
		stranger.Policy = []byte("quorum none\n")
		if _, err := FindReads(s.target, stranger, twoRows()); err == nil || !strings.Contains(err.Error(), "--policy") {
			t.Errorf("with a policy that lacks the cluster: %v", err)
		}
	})
}

// A read in records without cosignatures is not proven, until a later file vouches for them.
func TestArchiveIgnoresUncosignedRecords(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		s := newArchivedSite(t)
		var err error
		s.policy, err = checkpoint.RequireWitness(s.currentPolicy(), s.outside.Cosigner.Key())
		check(t, err)

		s.silence(outsideName)
		s.theft()
		s.upload(23)
		expectRows(t, s.target, s.query(), twoRows(), "unproven, unproven", "ends at 2026-01-01T00:00:59Z")

		s.silence("")
		s.upload(24)
		expectRows(t, s.target, s.query(), twoRows(), "read 12-12, not read", "")
	})
}

func TestArchiveOfALogThatRestarted(t *testing.T) {
	horizon := minute(22)
	logOf := func(first uint64, from, to int) *archivedLog {
		start := recordMark{first, minute(from)}
		return &archivedLog{node: "a", first: start, last: first + 9, lastAt: minute(to)}
	}

	for restart, complete := range map[int]bool{5: false, 15: false, 21: false, 24: true} {
		s := &archiveScan{
			known: []string{"a"}, horizon: horizon,
			logs: []*archivedLog{logOf(1, 0, restart-1), logOf(50, restart, 30)},
		}

		var facts evidenceFacts
		s.checkMember(&facts, "a")
		if (len(facts.gaps) == 0) != complete {
			t.Errorf("a restart at minute %d leaves the gaps %q", restart, facts.gaps)
		}
	}
}

// The step shows that the key may be older than its date, although both times follow the last change.
func TestArchiveWithAClockThatWasCorrectedLater(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		s := newArchivedSite(t)
		s.theft()
		s.upload(23)
		s.logAhead(2, use(84, "message-key"))
		s.upload(25)
		expectRows(t, s.target, s.query(), twoRows(), "read 12-12, unproven", "clock was set back")
	})
}

// Files that one checkpoint vouches for can all be much older than its signatures.
func TestArchiveWithAClockAheadDuringAWitnessOutage(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		s := newArchivedSite(t)
		var err error
		s.policy, err = checkpoint.RequireWitness(s.currentPolicy(), s.outside.Cosigner.Key())
		check(t, err)

		s.theft()
		s.silence(outsideName)
		s.logAhead(2, use(73, "sign"))
		s.sync(s.ids[2])
		s.logAhead(2, use(74, "message-key"))
		s.sync(s.ids[2])

		s.advance(minute(23))
		s.silence("")
		s.upload(24)
		expectRows(t, s.target, s.query(), twoRows(), "read 12-12, unproven", "obtained a key")
	})
}

// Before protocol version 10, no heartbeat states the time, so the archive would not show a disk rollback.
func TestArchiveClearsNoRowBeforeFinalization(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		s := newEmptyArchivedSite(t)
		s.ids = slices.Sorted(maps.Keys(s.nodes))
		version := []audit.Change{{Object: "cluster", ID: "cls_1", Field: "protocol_version", New: "9"}}
		s.log(0, event{Time: minute(0), Action: string(rbac.FinalizeVersion), Result: audit.Success, Changes: version})
		s.log(0, use(1, "encrypt"), created(thief, "crm"))
		s.theft()
		s.upload(23)
		expectRows(t, s.target, s.query(), twoRows(), "read 12-12, unproven", "finalize its upgrade")
	})
}

// version9View is the state of a cluster that has not finalized protocol version 10.
type version9View struct{ *state.View }

func (v version9View) Cluster() *entity.Cluster {
	cluster := *v.View.Cluster()
	cluster.CommandVersion = 9
	return &cluster
}

func TestPolicyHasNoSignedLinesBeforeFinalization(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		s := newArchivedSite(t)
		s.removeNode(2, 2)

		for view, want := range map[auditquery.SigningHistory]bool{s.view(): true, version9View{s.view()}: false} {
			text, err := auditquery.TrustPolicy(view, nil)
			check(t, err)
			policy, err := checkpoint.ParsePolicy(text)
			check(t, err)
			if _, stated := policy.LastSigned(s.ids[2]); stated != want {
				t.Errorf("the policy of a %T states the removed node's size: %t", view, stated)
			}
		}
	})
}
