package command

import (
	"errors"
	"reflect"
	"slices"
	"testing"

	"cryptoserve/engine/record/entity"
)

func TestRequiredVersion(t *testing.T) {
	lease, backup := LeaseUsage{Key: "k", Count: 1}, RecordBackup{}
	for name, c := range map[string]struct {
		command Command
		want    uint32
	}{
		"version 1":             {lease, 1},
		"version 2":             {backup, 2},
		"guarded version 1":     {Guarded{Command: mustEncodeInner(lease)}, 1},
		"guarded version 2":     {Guarded{Command: mustEncodeInner(backup)}, 2},
		"once, guarded":         {Once{Command: mustEncodeInner(Guarded{Command: mustEncodeInner(backup)})}, 2},
		"request for approval":  {RequestApproval{entity.Approval{Command: mustEncodeInner(lease)}}, 1},
		"request, once guarded": {Once{Command: mustEncodeInner(Guarded{Command: mustEncodeInner(RequestApproval{entity.Approval{Command: mustEncodeInner(backup)}})})}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			if got, err := RequiredVersion(c.command); err != nil || got != c.want {
				t.Fatalf("got %d, %v, want required version %d", got, err, c.want)
			}
		})
	}
	if _, err := RequiredVersion(Guarded{Command: []byte{0xff}}); !errors.Is(err, ErrMalformed) {
		t.Fatalf("got %v, want ErrMalformed", err)
	}
}

// A binary that supports only version 1 rejects a version 2 command, even a nested one.
func TestOlderVersionRejectsNewKinds(t *testing.T) {
	backup, lease := mustEncodeInner(RecordBackup{}), mustEncodeInner(LeaseUsage{Key: "k", Count: 1})
	guarded := mustEncodeInner(Guarded{Command: backup})
	defer func(v uint32) { latestVersion = v }(latestVersion)
	for _, data := range [][]byte{backup, guarded, lease} {
		if _, err := Decode(data); err != nil {
			t.Fatal(err)
		}
	}
	latestVersion = 1
	for _, data := range [][]byte{backup, guarded} {
		if _, err := Decode(data); !errors.Is(err, ErrUnknown) {
			t.Fatalf("got %v, want ErrUnknown", err)
		}
	}
	if _, err := Decode(lease); err != nil {
		t.Fatal(err)
	}
}

// No command type is newer than the binary, and each appears in the table once.
func TestVersions(t *testing.T) {
	for number, k := range kinds[1:] {
		if k.body == nil || k.since == 0 || k.since > LatestVersion() {
			t.Errorf("type %d is a %v of version %d", number+1, k.body, k.since)
		}
	}
	if len(kindNumbers) != len(kinds)-1 || !slices.Equal(Kinds()[:2], []reflect.Type{reflect.TypeFor[CreateCluster](), reflect.TypeFor[CreateTenant]()}) {
		t.Errorf("%d commands have %d numbers", len(kindNumbers), len(kinds)-1)
	}
}
