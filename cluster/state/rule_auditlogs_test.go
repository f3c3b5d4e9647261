package state

import (
	"fmt"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func TestAuditLogsOnlyGrow(t *testing.T) {
	known := statetest.NewCheckpoint(10)
	origin := known.Log.Origin
	changed := func(c command.RecordCheckpoint, edit func(*entity.AuditLog)) command.RecordCheckpoint {
		edit(&c.Log)
		return c
	}
	for _, tt := range []struct {
		name string
		next command.RecordCheckpoint
		want fault.Kind
		says string
	}{
		{"it grew", statetest.NewCheckpoint(11), 0, ""},
		{"the same with a new time", changed(known, func(l *entity.AuditLog) { l.At++ }), 0, ""},
		{"another log behind a gap", statetest.SignedCheckpoint(origin+"/100", 1, 1, [32]byte{1}), 0, ""},
		{"another log, still empty", statetest.SignedCheckpoint(origin+"/100", 1, 0, [32]byte{1}), 0, ""},
		{"rolled back", statetest.NewCheckpoint(9), fault.Conflict, "with 10 records"},
		{"forked", statetest.SignedCheckpoint(origin, 1, 10, [32]byte{1}), fault.Conflict, "another audit log"},
		{"signed by another token", statetest.SignedCheckpoint(origin, 2, 11, [32]byte{1}), fault.Conflict, "another key"},
		{"in the name of another node", changed(statetest.NewCheckpoint(11), func(l *entity.AuditLog) { l.Node = "node-2" }), fault.Malformed, "not one that the node signed"},
		{"of another cluster", statetest.SignedCheckpoint("cryptoserve/other/node-1", 1, 11, [32]byte{1}), fault.Malformed, "not one that the node signed"},
		{"another size than was signed", changed(statetest.NewCheckpoint(11), func(l *entity.AuditLog) { l.Size = 1 << 60 }), fault.Malformed, "not one that the node signed"},
		{"without the key of the token", changed(statetest.NewCheckpoint(11), func(l *entity.AuditLog) { l.Keys = l.Keys[:1] }), fault.Malformed, "not one that the node signed"},
		{"with a key that is none", changed(statetest.NewCheckpoint(11), func(l *entity.AuditLog) { l.Keys = append(l.Keys[:2:2], "x+1+AA==") }), fault.Malformed, "is none"},
		{"with a witness that is none", changed(statetest.NewCheckpoint(11), func(l *entity.AuditLog) { l.Witness = l.Keys[0] }), fault.Malformed, "is none"},
		{"without a key", changed(statetest.NewCheckpoint(11), func(l *entity.AuditLog) { l.Keys = nil }), fault.Malformed, "not whole"},
		{"far too long", changed(statetest.NewCheckpoint(11), func(l *entity.AuditLog) { l.Checkpoint = make([]byte, entity.CheckpointMax+1) }), fault.Malformed, "not whole"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			db := finalizedWorld(t)
			mustApply(t, db, known)
			out := applyAll(t, db, tt.next)
			got := out[len(out)-1]
			if got.Refused != tt.want || !strings.Contains(got.Detail, tt.says) {
				t.Fatalf("outcome: got %+v, want Refused %v with %q in the detail", got, tt.want, tt.says)
			}
			if log := NewView(db, 0).AuditLog(tt.next.Log.Origin); tt.want == 0 && (log == nil || log.Size != tt.next.Log.Size) {
				t.Errorf("audit log: got %+v, want size %d", log, tt.next.Log.Size)
			}
		})
	}
}

// TestMemberSignsForItsOwnLog checks that every checkpoint, including the first, must use the key in the node's member
// record.
func TestMemberSignsForItsOwnLog(t *testing.T) {
	db := finalizedWorld(t)
	edit(db, func(txn *memdb.Txn) {
		put(txn, tableMembers, &entity.Member{ID: "node-1", Name: "node-1", Key: [32]byte{9}, Status: entity.MemberActive})
	})
	if out := applyAll(t, db, statetest.NewCheckpoint(10)); out[0].Refused != fault.Conflict {
		t.Errorf("checkpoint: got %+v, want Conflict", out)
	}
}

func TestNodeHasFewLogs(t *testing.T) {
	db := finalizedWorld(t)
	for i := range maxAuditLogs + 1 {
		out := applyAll(t, db, statetest.SignedCheckpoint(fmt.Sprintf("%s/%d", statetest.NewCheckpoint(1).Log.Origin, i+2), 1, 1, [32]byte{1}))
		if (out[0].Refused != 0) != (i == maxAuditLogs) {
			t.Errorf("log %d: %+v", i, out)
		}
	}
}
