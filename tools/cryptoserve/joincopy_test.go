package main

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
)

func TestJoinWaitsOnlyForALocalNode(t *testing.T) {
	dir := t.TempDir()
	node := &newNode{app: &app{stderr: io.Discard}, setup: filepath.Join(dir, "setup.json")}
	if err := node.awaitStarted(t.Context()); err != nil {
		t.Errorf("outside the data directory: got %v, want success", err)
	}

	if err := os.WriteFile(filepath.Join(dir, "node.json"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := node.awaitStarted(t.Context()); !errors.Is(err, errNotReady) {
		t.Errorf("in the data directory: got %v, want errNotReady", err)
	}
}
