package main

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/cmd/cmdutil"
)

func TestCommandsWithNothingToRevokeWait(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(wire.AwaitRevocationsHeader) != "" {
			writeProblem(w, http.StatusInternalServerError, "the-command-waited")
			return
		}
		writeResponse(w, http.StatusOK, "application/json", struct{}{})
	}))
	defer server.Close()

	manifest := filepath.Join(t.TempDir(), "tenant.yaml")
	if err := os.WriteFile(manifest, []byte("version: 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	for line, waits := range map[string]bool{
		"apply --file " + manifest:                                     true,
		"apply --dry-run --file " + manifest:                           false,
		"app revoke-grant app_shop_0123456789abcdef cards":             true,
		"app revoke-grant app_shop_0123456789abcdef cards --if-exists": true,
		"app delete shop --yes --if-exists":                            true,
		"incident application shop --yes":                              true,
		"policy create p --default any --if-not-exists":                true,
		"app show shop": false,
	} {
		_, out := runAgainst(t, server, server.Certificate(), strings.Fields(line)...)
		if strings.Contains(out, "the-command-waited") != waits {
			t.Errorf("%s: want waits = %t:\n%s", line, waits, out)
		}
		if waits && strings.Contains(out, "no changes") {
			t.Errorf("%s reports success although its wait failed:\n%s", line, out)
		}
	}
}

func TestEveryWithdrawingCommandWaits(t *testing.T) {
	// These withdraw nothing that a node honors under its read lease.
	exempt := []string{
		"cluster dual-control disable", "cluster dual-control remove", "key cancel-destroy", "legacy cancel-destroy",
		"secret cancel-destroy", "secret undelete",
		"node remove", // runs 'cluster remove'
	}
	withdrawing := regexp.MustCompile(`delete|remove|revoke|disable|destroy|suspend|unbind|withdraw`)

	var names []string
	cmdutil.Walk(new(app).root(), func(cmd *cobra.Command) {
		name := commandName(cmd)
		names = append(names, name)
		if withdrawing.MatchString(cmd.Name()) && !withdrawsAccess(cmd) && !slices.Contains(exempt, name) {
			t.Errorf("add %q to otherWithdrawals", name)
		}
	})

	for _, name := range otherWithdrawals {
		if !slices.Contains(names, name) {
			t.Errorf("%q is not a command", name)
		}
	}
}
