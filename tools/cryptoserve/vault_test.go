package main

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"cryptoserve/engine/format/transitbackup"
)

// writeTransitBackup implements `transit-backup FILE NAME SEED FIRST MINIMUM LATEST`, which writes the backup of an AES
// key. The seed determines the key material.
func writeTransitBackup(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 6 {
		ts.Fatalf("usage: transit-backup FILE NAME SEED FIRST MINIMUM LATEST")
	}
	var first, minimum, latest int
	_, err := fmt.Sscan(args[3]+" "+args[4]+" "+args[5], &first, &minimum, &latest)
	ts.Check(err)
	type object = map[string]any
	var entries []object
	for n := first; n <= latest; n++ {
		key, hmacKey := sha256.Sum256(fmt.Append(nil, args[2], n)), sha256.Sum256(fmt.Append(nil, args[2], -n))
		entries = append(entries, object{"key": key[:], "hmac_key": hmacKey[:], "creation_time": 1600000000 + n})
	}
	text, err := json.Marshal(object{"archived_keys": object{"keys": entries}, "policy": object{
		"name": args[1], "type": 0, "min_available_version": first, "min_decryption_version": minimum,
		"min_encryption_version": latest, "latest_version": latest, "auto_rotate_period": 720 * time.Hour,
	}})
	ts.Check(err)
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), base64.StdEncoding.AppendEncode(nil, text), 0o600))
}

func TestOverlappingParts(t *testing.T) {
	for count, want := range map[int][]string{1: {"1"}, 50: {"1-50"}, 51: {"1-50", "50-51"}, 100: {"1-50", "50-99", "99-100"}} {
		var versions []transitbackup.Version
		for n := range count {
			versions = append(versions, transitbackup.Version{Number: uint32(n + 1)})
		}
		var got []string
		for part := range overlappingParts(versions) {
			var numbers []uint32
			for _, v := range part {
				numbers = append(numbers, v.Number)
			}
			got = append(got, versionRanges(numbers))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%d versions: got %v, want %v", count, got, want)
		}
	}
}
