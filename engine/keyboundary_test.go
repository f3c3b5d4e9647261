package engine_test

import (
	"flag"
	"fmt"
	"go/types"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var updateReference = flag.Bool("update-reference", false, "rewrite the table in "+keyMapPage)

const keyMapPage = "../appliance/docs/internals/key-boundary.md"

// keyAccess is the most that a package can do with keys.
type keyAccess string

const (
	noAccess   keyAccess = ""
	anyKey     keyAccess = "Any key"
	onePurpose keyAccess = "One purpose"
	reveals    keyAccess = "Reveals"
)

// maxUnrestricted limits the packages that can derive any key.
const maxUnrestricted = 12

// keyHolders lists every package that has access to keys, with the reason.
var keyHolders = []struct {
	name   string
	access keyAccess
	reason string
}{
	{"hsm", anyKey, "Implements the derivation with PKCS#11 calls"},
	{"engine/material/derive", anyKey, "Defines every purpose and its label"},
	{"engine/material/keyring", anyKey, "Derives, decrypts, caches and zeroizes the keys of all tenants"},
	{"engine/material/custodian", anyKey, "Handles the master key in offline custodian recovery"},
	{"engine", anyKey, "Binds the HSM to each service's purpose"},
	{"appliance", anyKey, "Opens the HSM, and derives the storage and session keys"},
	{"appliance/offline", anyKey, "Opens the HSM for a drill or recovery while the node is stopped"},
	{"appliance/internal/hsmops", anyKey, "Owns the HSM connection; creates, escrows and migrates master keys"},
	{"appliance/internal/joiner", anyKey, "Receives the master key into the HSM of a new node"},
	{"appliance/internal/pki", anyKey, "Signs with the CA and node keys, and encrypts the CA and KMIP keys"},
	{"appliance/internal/auditing", anyKey, "Signs audit checkpoints, and encrypts their signing keys"},
	{"engine/service/authn", onePurpose, "The refresh token key. Also decrypts the signing keys of applications"},
	{"engine/service/backups", onePurpose, "The backup key"},
	{"engine/service/settings", onePurpose, "The key of the cluster settings"},
	{"engine/service/encryption", reveals, "Encrypts and decrypts with data keys"},
	{"engine/service/keyops", reveals, "Signs, computes MACs and decrypts with named keys"},
	{"engine/service/transit", reveals, "Uses the keys of the Vault-compatible API"},
	{"engine/service/keyimport", reveals, "Unwraps imported keys"},
	{"engine/service/secrets", reveals, "Encrypts and patches stored secrets"},
	{"engine/service/kmipobjects", reveals, "Stores and wraps the key material of KMIP objects"},
	{"engine/sensitive", reveals, "Defines the type that holds secrets"},
	{"engine/format/seal", reveals, "Encrypts stored values under a derived key"},
	{"engine/backupfile", reveals, "Checks the backup key, and authenticates to S3"},
	{"engine/audit/sink", reveals, "Authenticates to audit sinks"},
	{"cluster/storage", reveals, "Derives the MAC key of the Raft log from the storage key"},
	{"api/server/auth", reveals, "Signs and verifies refresh tokens"},
	{"api/server/ticket", reveals, "Encrypts login state under the session key"},
	{"api/server/kmip", reveals, "Returns key material to an authorized KMIP client"},
	{"api/server/vault", reveals, "Returns stored secrets to an authorized client"},
	{"api/server/signin", reveals, "Sends the OIDC client secret"},
	{"api/server/signin/ldap", reveals, "Sends the LDAP bind password"},
	{"appliance/config", reveals, "Copies secrets from files into the cluster settings"},
	{"appliance/metrics", reveals, "Compares the metrics token"},
	{"appliance/internal/host", reveals, "Rereads rotated secret files"},
	{"hsm/internal/subprocess", reveals, "Removes PINs from the output of the PKCS#11 helper process"},
}

// isHandle reports whether a type has a method that derives any key, or is the keyring, which returns every tenant's.
func isHandle(t *types.Named) bool {
	expand, _, _ := types.LookupFieldOrMethod(t, true, nil, "ExpandWith")
	return expand != nil || isNamed(t, "keyring", "Service")
}

func isNamed(t types.Type, pkg, name string) bool {
	named, ok := types.Unalias(t).(*types.Named)
	return ok && named.Obj().Name() == name && named.Obj().Pkg().Name() == pkg
}

// leadsToHandle reports whether a value leads to a handle through elements, results, callbacks, exported fields and
// exported methods.
func leadsToHandle(t types.Type, seen map[types.Type]bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true
	var next []types.Type
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		if isHandle(t) {
			return true
		}
		next = append(next, t.Underlying())
		for m := range t.Methods() {
			if m.Exported() {
				next = append(next, m.Type())
			}
		}
	case *types.Struct:
		for f := range t.Fields() {
			if f.Exported() || f.Embedded() {
				next = append(next, f.Type())
			}
		}
	case *types.Interface:
		for m := range t.Methods() {
			if m.Name() == "ExpandWith" {
				return true
			}
			next = append(next, m.Type())
		}
	case *types.Signature:
		next = outputsOf(t)
	case *types.Map:
		next = append(next, t.Key(), t.Elem())
	case interface{ Elem() types.Type }:
		next = append(next, t.Elem())
	}
	return slices.ContainsFunc(next, func(t types.Type) bool { return leadsToHandle(t, seen) })
}

// outputsOf returns what the caller of a function receives: its results, and the arguments of its callbacks.
func outputsOf(f *types.Signature) (list []types.Type) {
	for v := range f.Results().Variables() {
		list = append(list, v.Type())
	}
	for v := range f.Params().Variables() {
		if callback, ok := v.Type().Underlying().(*types.Signature); ok {
			for argument := range callback.Params().Variables() {
				list = append(list, argument.Type())
			}
		}
	}
	return list
}

func accessOf(p *sourcePackage) keyAccess {
	access := noAccess
	for _, object := range p.info.Uses {
		if f, ok := object.(*types.Func); ok && f.Name() == "Reveal" {
			access = reveals
		}
	}
	seen := map[types.Type]bool{}
	for _, expression := range p.info.Types {
		if leadsToHandle(expression.Type, seen) {
			return anyKey
		}
		if isNamed(expression.Type, "derive", "Source") {
			access = onePurpose
		}
	}
	return access
}

// TestKeyBoundary checks which packages can derive or reveal keys, and the manual's table of them.
func TestKeyBoundary(t *testing.T) {
	s := shippedSource(t)
	declared := map[string]keyAccess{}
	for _, h := range keyHolders {
		declared[h.name] = h.access
	}
	lines := map[string]int{}
	var unrestricted []string
	for _, p := range s.packages {
		access := accessOf(p)
		if access != declared[p.name] {
			t.Errorf("%s has the access %q, but keyHolders declares %q", p.name, access, declared[p.name])
		}
		if access == anyKey {
			unrestricted = append(unrestricted, p.name)
		}
		if strings.HasPrefix(p.name, "api/") && (access == anyKey || access == onePurpose) {
			t.Errorf("%s can derive keys; the API must call a use case instead", p.name)
		}
		lines[p.name] = p.lines
	}
	if len(unrestricted) > maxUnrestricted {
		t.Errorf("more than %d packages can derive any key: %v", maxUnrestricted, unrestricted)
	}
	checkKeyMap(t, lines)
}

func TestKeyBoundaryDetectsAHandle(t *testing.T) {
	s := shippedSource(t)
	if _, err := s.handler("ring := e.Keyring; _ = ring"); err == nil {
		t.Error("a handler can reach the keyring")
	}
	for body, want := range map[string]keyAccess{
		"_ = e":                                  noAccess,
		"var c []*engine.Config; _ = c":          anyKey,
		"_ = any(e).(interface{ ExpandWith() })": anyKey,
	} {
		p, err := s.handler(body)
		if err != nil {
			t.Fatal(err)
		}
		if got := accessOf(p); got != want {
			t.Errorf("%s: got %q, want %q", body, got, want)
		}
	}
}

// checkKeyMap compares the manual's table with keyHolders. A size may be a fifth off, so that not every change of a
// package has to update the table.
func checkKeyMap(t *testing.T, lines map[string]int) {
	t.Helper()
	page, err := os.ReadFile(keyMapPage)
	if err != nil {
		t.Fatal(err)
	}
	const heading = "| Package | Access | Lines | Reason |\n|---|---|---:|---|\n"
	text, _, _ := strings.Cut(string(page), heading)
	want := text + heading
	for _, h := range keyHolders {
		if lines[h.name] == 0 {
			t.Errorf("keyHolders lists %s, which no program links", h.name)
		}
		size := (lines[h.name] + 25) / 50 * 50
		if row := regexp.MustCompile("`" + h.name + "` [|][^|]+[|] ([0-9]+)").FindSubmatch(page); row != nil {
			stated, _ := strconv.Atoi(string(row[1]))
			if !*updateReference && 5*max(stated-size, size-stated) <= size {
				size = stated
			}
		}
		want += fmt.Sprintf("| `%s` | %s | %d | %s |\n", h.name, h.access, size, h.reason)
	}
	if *updateReference {
		if err := os.WriteFile(keyMapPage, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
	} else if want != string(page) {
		t.Errorf("%s is outdated; run 'make generate'", keyMapPage)
	}
}
