package appliance_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

const module = "cryptoserve"

// layer holds the import rules of one package. Within the module, a package may import only packages listed earlier in
// the layers table, further restricted by only and never. A pattern that ends in "/..." matches a directory and its
// subdirectories.
type layer struct {
	path  string
	alone bool     // may not import any package of this module
	std   bool     // may not import third-party packages
	only  []string // allowed imports; nil allows all earlier packages
	never []string
	tests bool // test helper: may import anything, and only tests may import it
}

// The core service must not import the device (HSM) or network (cluster) packages.
var (
	device  = []string{"hsm/...", "softhsm/..."}
	network = []string{"cluster/..."}
	values  = []string{"engine/fault", "engine/sensitive", "engine/format/lp", "engine/crypto/algs", "engine/record/keys", "engine/record/classify", "engine/record/entity", "engine/record/stamp", "engine/format/seal"}
)

// layers lists every package of the module in dependency order. Add each new package here; its position determines
// which packages it may import.
var layers = []layer{
	// Basic types and utilities.
	{path: "engine/fault", alone: true, std: true},
	{path: "engine/sensitive", alone: true, std: true},
	{path: "engine/format/lp", alone: true, std: true},
	{path: "engine/redact", alone: true, std: true},
	{path: "engine/latency", alone: true, std: true},
	{path: "api/wire", alone: true, std: true},
	{path: "api/localnode", std: true, only: []string{"api/wire"}},
	{path: "engine/sys/userfile", alone: true},
	{path: "engine/sys/yamlfile", only: []string{"engine/sys/userfile"}},
	{path: "engine/sys/certfile", only: []string{"engine/sys/userfile"}},
	{path: "engine/sys/atomicfile", alone: true, std: true},
	{path: "engine/sys/filelock", alone: true, std: true},
	{path: "appliance/cmd/cmdutil", alone: true},
	{path: "appliance/release", alone: true, std: true},
	{path: "appliance/deploy", alone: true, std: true},

	// Data types and algorithms.
	{path: "engine/crypto/algs"},
	{path: "engine/clock", std: true, only: []string{"engine/sys/atomicfile"}},
	{path: "engine/record/stamp", only: []string{}},
	{path: "engine/record/keys", never: []string{"api/wire"}},
	{path: "engine/record/classify", only: []string{"engine/crypto/algs", "engine/fault", "engine/format/lp"}},
	{path: "engine/record/entity", never: []string{"api/wire"}},
	{path: "engine/record/clustersettings", std: true, only: []string{"engine/fault", "engine/record/entity"}},
	{path: "engine/record/credential", only: []string{"engine/record/entity"}},
	{path: "engine/access/rules", only: []string{"engine/crypto/algs", "engine/fault"}},
	{path: "engine/access/rbac", never: []string{"api/wire"}},
	{path: "engine/access/limit", only: []string{"engine/fault"}},
	{path: "engine/access/quota", only: []string{"engine/fault"}},
	{path: "engine/crypto/hash", only: []string{"engine/crypto/algs", "engine/fault"}},
	{path: "engine/crypto/mac", only: []string{"engine/crypto/algs", "engine/fault"}},
	{path: "engine/crypto/kdf", only: []string{"engine/crypto/algs", "engine/fault", "engine/access/quota"}},
	{path: "engine/crypto/password", only: []string{"engine/crypto/algs", "engine/fault", "engine/crypto/kdf"}},
	{path: "engine/crypto/signature", only: []string{"engine/crypto/algs", "engine/fault"}},
	{path: "engine/crypto/kem", only: []string{"engine/crypto/algs", "engine/fault", "engine/format/lp"}},
	{path: "engine/crypto/keyenc", only: []string{"engine/crypto/algs", "engine/fault"}},
	{path: "engine/crypto/keywrap", only: []string{"engine/crypto/algs", "engine/fault"}},
	{path: "engine/crypto/aead", only: []string{"engine/crypto/algs", "engine/fault"}},
	{path: "engine/format/envelope", never: []string{"api/wire"}},
	{path: "engine/format/upstream", only: []string{"engine/crypto/algs", "engine/format/envelope", "engine/crypto/kem"}},
	{path: "engine/format/transitbackup", std: true, only: []string{"engine/sys/userfile"}},
	{path: "engine/format/stream", only: []string{"engine/crypto/algs", "engine/fault", "engine/format/lp"}},
	{path: "engine/format/transitcipher", only: []string{"engine/crypto/aead", "engine/crypto/algs", "engine/fault"}},
	{path: "engine/format/seal", never: []string{"api/wire"}},
	{path: "engine/backupfile", only: []string{"engine/sys/atomicfile", "engine/fault", "engine/sensitive", "engine/format/lp", "engine/format/seal"}},
	{path: "engine/audit/checkpoint", alone: true},
	{path: "engine/audit/witness", only: []string{"engine/sys/atomicfile", "engine/sys/filelock", "engine/audit/checkpoint"}},
	{path: "engine/audit", never: []string{"api/wire"}},
	{path: "engine/audit/sink", only: []string{
		"engine/sys/atomicfile", "engine/access/rbac", "engine/audit", "engine/record/entity", "engine/redact",
		"engine/sensitive",
	}},
	{path: "engine/audit/tree", only: []string{"engine/sys/atomicfile", "engine/audit", "engine/audit/checkpoint"}},
	{path: "engine/audit/notary", only: []string{"engine/fault", "engine/audit", "engine/audit/..."}},
	{path: "engine/audit/archive", only: []string{"engine/audit", "engine/audit/checkpoint", "engine/audit/notary"}},
	{path: "engine/format/joincode", only: []string{"engine/record/entity", "engine/format/lp"}},
	{path: "engine/access/incident", only: []string{"engine/record/credential", "engine/record/entity", "engine/record/keys", "engine/format/lp"}},
	{path: "engine/record/command", never: []string{"api/wire"}},
	{path: "engine/record/diff", only: append([]string{"engine/audit", "engine/record/clustersettings", "engine/record/command", "engine/redact"}, values...)},
	{path: "engine/access/impact", only: []string{
		"engine/access/rbac", "engine/crypto/keyenc", "engine/fault", "engine/record/command", "engine/record/diff",
		"engine/record/credential", "engine/record/entity", "engine/record/keys", "engine/format/lp",
	}},
	{path: "engine/derive", only: values},
	{path: "engine/custodian", only: append([]string{"engine/derive", "engine/record/command"}, values...)},

	// HSM access.
	{path: "softhsm", only: []string{"engine/sys/atomicfile"}},
	{path: "softhsm/cmd/softhsm-install", only: []string{"softhsm"}},
	{path: "hsm/internal/hkdf", alone: true},
	{path: "hsm/internal/p11", only: []string{"engine/fault", "engine/sensitive"}},
	{path: "hsm/p11uri", alone: true, std: true},
	{path: "hsm/internal/keystore", only: []string{"hsm/internal/p11"}},
	{path: "hsm/internal/subprocess", only: []string{"engine/sensitive", "hsm/internal/keystore", "hsm/internal/p11"}},
	{path: "hsm/profile", only: []string{"engine/crypto/algs", "engine/fault", "engine/sys/yamlfile", "hsm/internal/p11"}},
	{path: "hsm", only: []string{"hsm/p11uri", "hsm/profile", "engine/crypto/keywrap", "engine/crypto/mac", "engine/crypto/algs", "engine/fault", "engine/sensitive", "engine/latency", "engine/record/keys", "hsm/internal/..."}},

	// Replicated state.
	{path: "cluster/fence", alone: true},
	{path: "cluster/transport", alone: true, std: true},
	{path: "cluster/state/memdb", alone: true},
	{path: "cluster/state", only: append([]string{"cluster/state/memdb", "engine/record/command", "engine/record/credential", "engine/audit/checkpoint"}, values...)},
	{path: "cluster/rollback", alone: true, std: true},
	{path: "cluster/storage", only: []string{"engine/sys/atomicfile", "engine/sys/filelock", "cluster/rollback", "engine/record/command", "engine/sensitive", "engine/format/lp", "engine/format/seal"}},
	{path: "cluster", only: append([]string{"engine/record/command", "cluster/state", "cluster/state/memdb", "cluster/storage", "cluster/rollback", "cluster/fence", "cluster/transport"}, values...)},

	// The core service, independent of the transport and the HSM.
	{path: "engine/crypto/selftest", never: slices.Concat(device, network, []string{"api/..."})},
	{path: "engine/usecase", never: slices.Concat(device, network, []string{"api/..."})},
	{path: "engine/inventory", only: append([]string{"engine/access/rbac", "engine/audit", "engine/crypto/password", "engine/usecase"}, values...)},
	{path: "engine/auditquery", only: []string{
		"engine/access/rbac", "engine/audit", "engine/audit/checkpoint", "engine/fault", "engine/record/command",
		"engine/record/entity", "engine/usecase",
	}},
	{path: "engine/secrets", only: append([]string{
		"engine/access/rbac", "engine/audit", "engine/derive", "engine/record/command", "engine/usecase",
	}, values...)},
	{path: "engine/kmipobjects", only: append([]string{
		"engine/access/quota", "engine/access/rbac", "engine/audit", "engine/crypto/aead", "engine/crypto/signature",
		"engine/record/command", "engine/secrets", "engine/usecase",
	}, values...)},
	{path: "engine/iam", never: slices.Concat(device, network, []string{"api/...", "engine/fleet"})},
	{path: "engine/fleet", never: slices.Concat(device, network, []string{"api/...", "engine/iam"})},
	{path: "engine", never: slices.Concat(device, network, []string{"api/..."})},

	// The REST API and its clients.
	{path: "api/server/spool", alone: true, std: true},
	{path: "api/server/auth", never: append([]string{"cluster/...", "engine/record/command"}, device...)},
	{path: "api/server/ticket", only: []string{"engine/sensitive"}},
	{path: "api/server/signin", never: append([]string{"cluster/...", "engine/record/command"}, device...)},
	{path: "api/server/signin/ldap", only: []string{"engine/fault", "engine/iam", "engine/record/entity", "engine/sensitive"}},
	{path: "api/server/passkey", never: append([]string{"cluster/...", "engine/record/command"}, device...)},
	{path: "api/server/internal/problem", only: []string{
		"api/server/auth", "api/wire", "engine/fault", "engine/redact", "engine/usecase", "engine/iam", "engine/access/impact",
		"engine/access/incident",
	}},
	{path: "api/server/internal/codec", only: []string{
		"api/server/auth", "api/server/internal/problem", "engine", "engine/fault", "engine/iam", "engine/record/classify",
		"engine/record/entity", "engine/record/keys",
	}},
	{path: "api/server/internal/conn", only: []string{"api/server/spool", "engine/access/quota", "engine/fault", "engine/redact"}},
	{path: "api/server/vault", never: append([]string{"cluster/...", "engine/record/command"}, device...)},
	{path: "api/server/kmip/transport", only: []string{"api/server/internal/conn", "engine/access/quota", "engine/fault"}},
	{path: "api/server/kmip", never: append([]string{"cluster/...", "engine/record/command"}, device...)},
	{path: "api/server/bootstrap", only: []string{"api/server/internal/...", "api/server/vault", "api/wire", "engine/access/quota", "engine/fault"}},
	{path: "api", never: append([]string{"cluster/...", "engine/record/command"}, device...)},
	{path: "api/server/join", never: append([]string{"cluster/...", "engine/record/command"}, device...)},
	{path: "api/credentials", std: true, only: []string{"engine/sys/atomicfile", "engine/sys/filelock"}},
	{path: "api/client", std: true, only: []string{"api/credentials", "api/wire", "engine/sys/filelock"}},
	{path: "api/interview", std: true, only: []string{"api/wire"}},
	{path: "api/cipherform", std: true},
	{path: "api/sdk", std: true, only: []string{"api/cipherform", "api/client", "api/credentials", "api/wire", "engine/crypto/algs"}},
	{path: "api/sdk/sqlcolumn", std: true, only: []string{"api/sdk"}},
	{path: "api/grantspec", std: true, only: []string{"api/wire"}},
	{path: "api/cbom", std: true, only: []string{"api/wire"}},
	{path: "api/evidence", only: []string{"api/cbom", "api/grantspec", "engine/sys/atomicfile", "api/client", "api/wire", "engine/access/rbac", "engine/audit", "engine/audit/checkpoint"}},

	// The appliance, which wires all components together, and its daemon.
	{path: "appliance/finding", only: []string{"engine/fleet", "engine/record/clustersettings"}},
	{path: "appliance/metrics", never: []string{"api/client", "engine/record/command"}},
	{path: "appliance/console/openapi", alone: true},
	{path: "appliance/console", only: []string{
		"appliance/console/openapi", "api/client", "api/credentials", "api/grantspec", "api/interview", "api/wire", "engine/access/impact", "engine/access/rbac", "engine/record/entity", "engine/record/classify",
		"engine/fault", "engine/record/clustersettings", "engine/sys/certfile", "engine/sys/yamlfile",
	}},
	{path: "appliance/internal/tlscheck", alone: true},
	{path: "appliance/internal/host", only: []string{
		"engine/sys/certfile",
		"engine/crypto/algs", "engine/redact", "engine/sensitive", "engine/sys/atomicfile", "engine/sys/userfile",
	}},
	{path: "appliance/internal/datadir", only: []string{
		"api/wire", "appliance/internal/host", "engine/sys/atomicfile", "engine/sys/filelock",
	}},
	{path: "appliance/internal/pki", only: []string{
		"engine/sys/userfile",
		"api/wire", "engine/sys/certfile",
		"appliance/internal/datadir", "appliance/internal/host", "cluster/transport", "engine/derive",
		"engine/fault", "engine/fleet", "engine/format/seal", "engine/record/entity", "engine/record/keys",
		"engine/sys/atomicfile", "hsm",
	}},
	{path: "appliance/config", only: []string{
		"appliance/internal/tlscheck",
		"engine/sys/certfile",
		"api", "api/server/auth", "api/server/passkey", "api/server/signin", "api/server/signin/ldap", "appliance/internal/datadir", "appliance/internal/host",
		"appliance/internal/pki", "engine/audit", "engine/audit/checkpoint", "engine/audit/notary",
		"engine/audit/sink", "engine/audit/witness", "engine/backupfile", "engine/crypto/algs", "engine/fault",
		"engine/fleet", "engine/iam", "engine/record/entity", "engine/sensitive", "engine/sys/atomicfile",
		"engine/record/clustersettings",
		"engine/sys/userfile", "engine/sys/yamlfile", "api/interview", "hsm", "hsm/p11uri", "softhsm",
	}},
	{path: "appliance/internal/ceremony", only: []string{
		"api/wire", "appliance/internal/host", "engine/backupfile", "engine/custodian", "engine/fleet",
		"engine/record/entity", "engine/sys/userfile",
	}},
	{path: "appliance/internal/peers", only: []string{
		"api/server/join", "appliance/internal/datadir", "appliance/internal/pki", "cluster", "cluster/transport", "engine",
		"engine/audit", "engine/auditquery", "engine/backupfile", "engine/clock", "engine/fault", "engine/fleet",
		"engine/record/clustersettings", "engine/record/entity", "engine/sys/atomicfile", "engine/usecase",
	}},
	{path: "appliance/internal/hsmops", only: []string{
		"cluster/state", "cluster/storage", "engine/backupfile", "engine/crypto/keyenc",
		"appliance/config", "appliance/internal/datadir", "appliance/internal/host", "cluster", "engine/crypto/algs",
		"engine/derive", "engine/fault", "engine/record/entity", "engine/record/keys", "engine/sensitive",
		"engine/sys/atomicfile", "hsm", "softhsm",
	}},
	{path: "appliance/internal/auditing", only: []string{
		"appliance/config", "appliance/internal/datadir", "appliance/internal/host", "appliance/internal/peers",
		"cluster", "cluster/transport", "engine", "engine/audit", "engine/audit/checkpoint", "engine/audit/notary",
		"engine/audit/sink", "engine/auditquery", "engine/clock", "engine/derive", "engine/fault", "engine/fleet",
		"engine/record/command", "engine/record/entity", "engine/sys/atomicfile", "hsm", "engine/audit/archive", "engine/backupfile",
	}},
	{path: "appliance/internal/health", only: []string{
		"api", "api/wire", "appliance/finding", "cluster", "engine/audit", "engine/audit/sink", "engine/clock",
		"engine/fault", "engine/fleet", "engine/record/entity", "hsm",
	}},
	{path: "appliance/internal/joiner", only: []string{
		"api/server/join", "appliance/config", "appliance/internal/datadir", "appliance/internal/host",
		"appliance/internal/hsmops", "appliance/internal/peers", "cluster/transport", "engine/fault",
		"engine/record/command", "engine/record/entity", "engine/sys/atomicfile", "hsm",
	}},
	{path: "appliance/internal/setup", only: []string{
		"api/wire", "appliance/config", "appliance/internal/ceremony", "appliance/internal/host", "engine/backupfile",
		"engine/fault", "engine/iam", "engine/record/clustersettings", "engine/sys/userfile", "hsm", "softhsm",
	}},
	{path: "appliance/offline", only: []string{
		"engine/sys/certfile",
		"engine/record/command",
		"api/localnode", "api/wire", "appliance/config", "appliance/finding", "appliance/internal/ceremony",
		"appliance/internal/datadir", "appliance/internal/host", "appliance/internal/hsmops",
		"appliance/internal/pki", "engine/audit", "engine/custodian", "engine/record/entity", "engine/sensitive",
		"engine/sys/atomicfile", "engine/sys/yamlfile", "hsm",
	}},
	{path: "appliance/internal/service", only: []string{
		"appliance/internal/datadir", "appliance/internal/host", "engine/sys/atomicfile",
	}},
	{path: "appliance", never: []string{"api/client"}},
	{path: "appliance/cmd/cryptoserved", only: []string{
		"appliance", "appliance/config", "appliance/internal/service", "engine/sys/atomicfile", "appliance/cmd/cmdutil",
		"engine/audit", "engine/audit/archive", "engine/audit/checkpoint", "engine/fault", "engine/sys/userfile",
	}},

	// Command-line tools.
	{path: "tools/manifest", only: []string{
		"api/grantspec",
		"api/server/auth", "api/client", "api/wire", "engine/access/rbac", "engine/access/rules", "engine/crypto/algs",
		"engine/fault", "engine/iam", "engine/record/...", "engine/sys/yamlfile", "engine/usecase",
	}},
	{path: "tools/cryptoserve", only: []string{
		"engine/format/joincode", "engine/format/transitbackup", "api/cbom", "api/grantspec",
		"tools/manifest", "engine/record/clustersettings",
		"engine/sys/atomicfile", "api/cipherform", "api/client", "api/credentials", "api/evidence", "api/interview", "api/localnode", "api/wire", "engine/audit", "engine/audit/checkpoint", "engine/audit/witness", "engine/crypto/keywrap", "engine/crypto/algs", "engine/fault", "engine/format/upstream", "engine/redact", "engine/sys/userfile", "engine/sys/yamlfile", "appliance/cmd/cmdutil",
		"engine/sys/certfile", "appliance/release", "appliance/deploy",
	}},
	{path: "tools/cryptoserve-kms", only: []string{
		"api/client", "api/credentials", "api/sdk", "api/wire", "appliance/cmd/cmdutil", "appliance/release", "engine/sys/...",
	}},
	{path: "tools/dev/apigen", alone: true},
	{path: "tools/dev/sdkdriver", std: true, only: []string{"api/sdk", "api/sdk/sqlcolumn"}},
	{path: "tools/dev/bench", only: []string{"api/client", "api/sdk", "api/wire"}},
	{path: "tools/dev/abuse", std: true},
	{path: "tools/dev/vectors", std: true},

	// Test helpers and end-to-end tests.
	{path: "tools/dev/testenv", tests: true},
	{path: "tools/dev/testkeys", tests: true},
	{path: "tools/dev/compat", tests: true},
	{path: "tools/dev/compat/cmd/release-data", tests: true},
	{path: "tools/dev/compat/cmd/compat", tests: true},
	{path: "tools/dev/compat/clients/sdkuser", tests: true},
	{path: "engine/crypto/vectortest", tests: true},
	{path: "engine/enginetest", tests: true},
	{path: "engine/audit/treetest", tests: true},
	{path: "softhsm/softhsmtest", tests: true},
	{path: "hsm/hsmtest", tests: true},
	{path: "hsm/internal/p11/p11test", tests: true},
	{path: "api/apitest", tests: true},
	{path: "api/server/signin/signintest", tests: true},
	{path: "api/server/signin/ldap/ldaptest", tests: true},
	{path: "api/server/passkey/passkeytest", tests: true},
	{path: "cluster/clustertest", tests: true},
	{path: "cluster/state/statetest", tests: true},
	{path: "cluster/state/recoverytest", tests: true},
	{path: "appliance/cmd/cmdtest", tests: true},
	{path: "appliance/test/browsertest", tests: true},
	{path: "appliance/test/clustertest", tests: true},
	{path: "appliance/test/doctest", tests: true},
	{path: "appliance/test/drills", tests: true},
	{path: "appliance/test/installtest", tests: true},
	{path: "appliance/test/lifecycletest", tests: true},
	{path: "appliance/test/proxytest", tests: true},
	{path: "appliance/test/systemtest", tests: true},
	{path: "appliance/test/programs", tests: true},
}

// owners maps a third-party library to the only directories that may import it, which keeps the library replaceable.
var owners = map[string][]string{
	"github.com/miekg/pkcs11":                        {"hsm"},
	"github.com/ThalesGroup/crypto11":                {"hsm/internal/keystore"},
	"github.com/hashicorp/raft":                      {"cluster"},
	"github.com/hashicorp/raft-boltdb/v2":            {"cluster/storage"},
	"github.com/tidwall/btree":                       {"cluster"},
	"github.com/hashicorp/go-hclog":                  {"cluster"},
	"go.etcd.io/bbolt":                               {"cluster/storage"},
	"github.com/fxamacker/cbor/v2":                   {"engine/record/command", "cluster"},
	"github.com/julienschmidt/httprouter":            {"api"},
	"github.com/pires/go-proxyproto":                 {"api/server/internal/conn"},
	"github.com/golang-jwt/jwt/v5":                   {"api/server/auth"},
	"github.com/go-jose/go-jose/v4":                  {"api/server/auth", "tools/manifest"},
	"github.com/coreos/go-oidc/v3/oidc":              {"api/server/signin"},
	"github.com/go-ldap/ldap/v3":                     {"api/server/signin/ldap"},
	"golang.org/x/oauth2":                            {"api/server/signin"},
	"github.com/go-webauthn/webauthn/protocol":       {"api/server/passkey"},
	"cel.dev/cel-go/cel":                             {"engine/access/rules"},
	"github.com/smallstep/pkcs7":                     {"engine/sys/certfile"},
	"software.sslmate.com/src/go-pkcs12":             {"engine/sys/certfile"},
	"github.com/minio/minio-go/v7":                   {"engine/backupfile"},
	"github.com/transparency-dev/formats/note":       {"engine/audit/checkpoint"},
	"github.com/anishathalye/porcupine":              {"appliance/test/clustertest"},
	"github.com/prometheus/client_golang/prometheus": {"appliance/metrics"},
}

// listed is a package as reported by `go list -json`. Imports excludes test imports.
type listed struct {
	ImportPath string
	Doc        string
	Imports    []string
}

func TestLayers(t *testing.T) {
	rank := map[string]int{}
	for i, l := range layers {
		if _, twice := rank[l.path]; twice {
			t.Errorf("%s is in the table twice", l.path)
		}
		rank[l.path] = i
	}
	for _, p := range packages(t) {
		name := ours(p.ImportPath)
		i, placed := rank[name]
		if !placed {
			t.Errorf("package %q has no place in the layer order: add it to the table", name)
			continue
		}
		for _, imported := range p.Imports {
			if why := layers[i].refuses(imported, i, rank); why != "" {
				t.Errorf("%s must not import %s: %s", name, imported, why)
			}
		}
	}
}

// TestRequiredLibraries checks that the daemon is built with every library that the requirements name. An entry in
// go.mod would not show that, because tests and tools also keep a library there.
func TestRequiredLibraries(t *testing.T) {
	imports := map[string][]string{}
	for _, p := range packages(t) {
		imports[p.ImportPath] = p.Imports
	}
	linked := []string{module + "/appliance/cmd/cryptoserved"}
	for i := 0; i < len(linked); i++ {
		for _, imported := range imports[linked[i]] {
			if !slices.Contains(linked, imported) {
				linked = append(linked, imported)
			}
		}
	}
	for _, library := range []string{
		"github.com/miekg/pkcs11",
		"github.com/ThalesGroup/crypto11", // formerly ThalesIgnite/crypto11
		"github.com/cloudflare/circl/...",
		"github.com/hashicorp/raft",
		"github.com/hashicorp/raft-boltdb/v2",
		"github.com/golang-jwt/jwt/v5",
		"github.com/julienschmidt/httprouter",
	} {
		if !slices.ContainsFunc(linked, func(imported string) bool { return inFolder(imported, library) }) {
			t.Errorf("no package of cryptoserved imports the required library %s", library)
		}
	}
}

// TestTopLevelDirectories enforces the layout that the requirements fix. Hidden directories and build output, which
// .gitignore lists, do not count.
func TestTopLevelDirectories(t *testing.T) {
	ignored, err := os.ReadFile("../.gitignore")
	if err != nil {
		t.Fatal(err)
	}
	entries, err := os.ReadDir("..")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, e := range entries {
		output := slices.Contains(strings.Fields(string(ignored)), "/"+e.Name()+"/")
		if e.IsDir() && !output && !strings.HasPrefix(e.Name(), ".") {
			got = append(got, e.Name())
		}
	}
	if want := []string{"api", "appliance", "cluster", "engine", "hsm", "softhsm", "tools"}; !slices.Equal(got, want) {
		t.Errorf("top-level directories are %v, want %v", got, want)
	}
}

// TestLayerRules checks that the rules used by TestLayers accept and reject the expected imports.
func TestLayerRules(t *testing.T) {
	rank := map[string]int{}
	for i, l := range layers {
		rank[l.path] = i
	}
	tests := []struct {
		from, imported string
		refused        bool
	}{
		{"engine", "cryptoserve/hsm", true},
		{"engine", "cryptoserve/hsm/internal/p11", true},
		{"engine", "cryptoserve/cluster", true},
		{"engine", "cryptoserve/engine/record/command", false},
		{"engine", "cryptoserve/api/wire", true},
		{"engine", "cryptoserve/api/server", true},
		{"api", "cryptoserve/engine", false},
		{"api", "cryptoserve/hsm", true},
		{"api", "cryptoserve/engine/record/command", true},
		{"api", "cryptoserve/cluster", true},
		{"api", "cryptoserve/appliance", true},
		{"api/client", "cryptoserve/engine/fault", true},
		{"api/client", "github.com/spf13/cobra", true},
		{"api/client", "net/http", false},
		{"hsm", "cryptoserve/engine/record/entity", true},
		{"hsm", "cryptoserve/engine/sensitive", false},
		{"hsm", "github.com/miekg/pkcs11", false},
		{"hsm/internal/p11", "github.com/miekg/pkcs11", false},
		{"engine", "github.com/miekg/pkcs11", true},
		{"softhsm", "cryptoserve/engine/fault", true},
		{"cluster", "cryptoserve/engine", true},
		{"cluster", "cryptoserve/cluster/state", false},
		{"cluster/state", "cryptoserve/cluster", true},
		{"cluster/state", "cryptoserve/cluster/fence", true},
		{"cluster/storage", "cryptoserve/cluster/state", true},
		{"cluster", "go.etcd.io/bbolt", true},
		{"cluster", "cryptoserve/engine/audit", true},
		{"engine/fault", "cryptoserve/engine/sensitive", true},
		{"engine/crypto/algs", "cryptoserve/engine/record/keys", true},
		{"appliance", "cryptoserve/cluster", false},
		{"appliance", "github.com/hashicorp/raft", true},
		{"tools/cryptoserve", "cryptoserve/engine/record/keys", true},
		{"tools/cryptoserve", "cryptoserve/nowhere", true},
		{"appliance", "cryptoserve/softhsm/softhsmtest", true},
		{"appliance/test/systemtest", "cryptoserve/softhsm/softhsmtest", false},
	}
	for _, tt := range tests {
		t.Run(tt.from+" imports "+tt.imported, func(t *testing.T) {
			i := rank[tt.from]
			if why := layers[i].refuses(tt.imported, i, rank); (why != "") != tt.refused {
				t.Errorf("answer %q, want refused=%v", why, tt.refused)
			}
		})
	}
}

func TestPackageComments(t *testing.T) {
	for _, p := range packages(t) {
		if p.Doc == "" {
			t.Errorf("package %s has no package comment: say in doc.go what it is for", p.ImportPath)
		}
	}
}

// refuses returns the reason why the package at index i may not import imported, or "" if the import is allowed.
func (l layer) refuses(imported string, i int, rank map[string]int) string {
	if l.tests {
		return ""
	}
	if imported != module && !strings.HasPrefix(imported, module+"/") {
		switch owner, owned := owners[imported]; {
		case owned && !slices.ContainsFunc(owner, func(folder string) bool { return inFolder(l.path, folder+"/...") }):
			return "only " + strings.Join(owner, " and ") + " may know this library"
		case l.std && isLibrary(imported):
			return "it uses the standard library only"
		}
		return ""
	}
	name := ours(imported)
	place, placed := rank[name]
	switch {
	case !placed:
		return "that package has no place in the layer order"
	case layers[place].tests:
		return "it is for tests"
	case l.alone:
		return "it uses no package of ours"
	case place >= i:
		return "it stands lower in the layer order"
	case l.only != nil && !matches(name, l.only):
		return "it may use only " + strings.Join(l.only, ", ")
	case matches(name, l.never):
		return "it must not know that part"
	}
	return ""
}

func matches(name string, patterns []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return inFolder(name, pattern) })
}

// inFolder reports whether the package name matches pattern, which is a package path with an optional "/..." suffix.
func inFolder(name, pattern string) bool {
	folder, whole := strings.CutSuffix(pattern, "/...")
	return name == folder || whole && strings.HasPrefix(name, folder+"/")
}

// ours returns importPath relative to the module root, or "." for the root package.
func ours(importPath string) string {
	if importPath == module {
		return "."
	}
	return strings.TrimPrefix(importPath, module+"/")
}

// isLibrary reports whether importPath is a third-party package, that is, whether it starts with a hostname.
func isLibrary(importPath string) bool {
	host, _, _ := strings.Cut(importPath, "/")
	return path.Ext(host) != ""
}

// packages lists all packages of the module.
func packages(t *testing.T) []listed {
	t.Helper()
	cmd := exec.Command("go", "list", "-e", "-json=ImportPath,Doc,Imports", module+"/...")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, stderr.String())
	}
	var all []listed
	for decoder := json.NewDecoder(bytes.NewReader(out)); ; {
		var p listed
		if err := decoder.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatalf("go list: %v", err)
		}
		all = append(all, p)
	}
	if len(all) < len(layers)/2 {
		t.Fatalf("go list found %d packages; the table has %d", len(all), len(layers))
	}
	return all
}
