//go:build unix

package client

import (
	"os"
	"testing"

	"cryptoserve/engine/sys/atomicfile"
)

func TestRefreshKeepsTheFileOwner(t *testing.T) {
	path := savedTokens(t)
	uid, gid := os.Geteuid(), os.Getegid()
	if uid == 0 { // only root can refresh another user's file
		uid, gid = 4242, 4243
	}
	if err := os.Chown(path, uid, gid); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, 0o640); err != nil {
		t.Fatal(err)
	}
	before, _ := os.Stat(path)

	if _, err := tokenFile(t, path, &issuer{shown: 1}).Token(t.Context()); err != nil {
		t.Fatal(err)
	}

	after, err := os.Stat(path)
	if err != nil || os.SameFile(before, after) {
		t.Fatalf("the file was not replaced: %v", err)
	}
	if gotUID, gotGID, _ := atomicfile.Owner(after); gotUID != uid || gotGID != gid || after.Mode() != before.Mode() {
		t.Errorf("got %d:%d and %v, want %d:%d and %v", gotUID, gotGID, after.Mode(), uid, gid, before.Mode())
	}
}
