package appliance

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"slices"
	"testing"

	"cryptoserve/api/server/auth"
	"cryptoserve/engine/nodes"
	"cryptoserve/engine/usecase"
	"cryptoserve/engine/users"
	"cryptoserve/tools/dev/testenv"
)

func TestDevLogin(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := newDevNode(t)
	path := n.cfg.Dir().Path(devPasswordFile)
	start := func() {
		t.Helper()
		if err := n.writeDevCredentials(t.Context(), "127.0.0.1:8443"); err != nil {
			t.Fatal(err)
		}
	}
	read := func(path string) []byte {
		t.Helper()
		raw, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return bytes.TrimSpace(raw)
	}

	// These starts leave a directory like one from an older version: it has a session but no password.
	for _, c := range []struct{ dev, joined bool }{{dev: false}, {dev: true, joined: true}} {
		n.dev, n.identity.Joined = c.dev, c.joined
		start()
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			t.Fatalf("%+v: got %v, want no password file", c, err)
		}
	}
	previous, _ := auth.HashSession(string(read(n.cfg.Dir().Path(devSessionFile))))

	n.identity.Joined = false
	start()
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("password file: %v, %v; want mode 0600", info, err)
	}
	if n.cluster.View().Session(previous) == nil {
		t.Error("the session from the previous start was revoked")
	}
	first := read(path)
	start()
	if !bytes.Equal(read(path), first) {
		t.Error("a restart changed the password")
	}
	login := &users.LoginRequest{Name: devUser, Password: first}
	_, login.Session = auth.NewSessionToken()
	if _, err := n.engine.Users.Login(t.Context(), &usecase.Call{Source: "127.0.0.1"}, login); err != nil {
		t.Errorf("login: %v", err)
	}
}

func TestOnlyDevNodesAcceptASingleOperator(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := newDevNode(t)
	if list := n.engine.Membership.Notices(); len(list) > 0 {
		t.Errorf("development node has notices %+v", list)
	}
	if list := n.engine.Membership.LocalClusterStatus(t.Context()).Notices; len(list) > 0 {
		t.Errorf("development cluster status has notices %+v", list)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	production := &node{cfg: n.cfg, log: n.log}
	t.Cleanup(func() {
		if err := production.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := production.start(t.Context()); err != nil {
		t.Fatal(err)
	}
	production.awaitQuorum(t.Context())
	if list := production.engine.Membership.Notices(); !slices.ContainsFunc(list, isOneOperator) {
		t.Errorf("production node has notices %+v, want one-operator", list)
	}
}

func isOneOperator(n nodes.Notice) bool { return n.Code == "one-operator" }
