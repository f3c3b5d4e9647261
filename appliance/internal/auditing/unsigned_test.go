package auditing

import (
	"slices"
	"testing"
	"time"

	"cryptoserve/engine/record/entity"
)

func TestUnsignedLogs(t *testing.T) {
	type minute = progress // the state of a log in one minute
	grows := func(signed func(i uint64) uint64) (list []minute) {
		for i := range uint64(100) {
			list = append(list, minute{100 + 10*i, signed(i)})
		}
		return list
	}
	for _, tt := range []struct {
		name string
		log  []minute
		want int // the minute of the first finding, or -1
	}{
		{"signed a little late", grows(func(i uint64) uint64 { return 95 + 10*i }), -1},
		{"idle", slices.Repeat([]minute{{100, 100}}, 100), -1},
		{"not signed any more", grows(func(uint64) uint64 { return 100 }), 6},
		{"cut", slices.Repeat([]minute{{60, 100}}, 10), 5},
		{"idle behind its checkpoint for some minutes", append(slices.Repeat([]minute{{101, 100}}, 5), minute{101, 101}, minute{102, 101}), -1},
		{"still reading a long log", grows(func(uint64) uint64 { return 0 })[:60], -1},
		{"never signed", grows(func(uint64) uint64 { return 0 }), 60},
	} {
		t.Run(tt.name, func(t *testing.T) {
			seen, found := stallTracker{}, -1
			for i, l := range tt.log {
				now := time.Unix(0, 0).Add(time.Duration(i) * time.Minute)
				seen.observe(now, nil) // no node responded
				if nodes := seen.observe(now, map[string]progress{"node_1": l}); len(nodes) > 0 && found < 0 {
					found = i
				}
			}
			if found != tt.want {
				t.Errorf("found in minute %d, want %d", found, tt.want)
			}
		})
	}
}

func TestSignedUpTo(t *testing.T) {
	for origin, want := range map[string]uint64{"cryptoserve/bank/node_1": 7, "cryptoserve/bank/node_1/100": 106} {
		if got := signedUpTo(&entity.AuditLog{Node: "node_1", Origin: origin, Size: 7}); got != want {
			t.Errorf("%s: %d, want %d", origin, got, want)
		}
	}
}
