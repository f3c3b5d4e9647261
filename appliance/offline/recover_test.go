package offline

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/pkcs11"
	kwp "github.com/tink-crypto/tink-go/v2/kwp/subtle"

	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/hsmops"
	"cryptoserve/engine"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/hsm"
	"cryptoserve/hsm/hsmtest"
	"cryptoserve/softhsm/softhsmtest"
	"cryptoserve/tools/dev/testenv"
	"cryptoserve/tools/dev/testkeys"
)

func TestMain(m *testing.M) { enginetest.Main(m) }

// pilotBackup returns a backup with an HMAC key for each name, wrapped under the given key. The key named "corrupt"
// cannot be unwrapped, and the key named "resident" is a resident key.
func pilotBackup(t *testing.T, token *hsm.Token, wrapping []byte, names ...string) []byte {
	var archive backups.Archive
	n := enginetest.New(t, func(c *engine.Config) { archive = c.Backups.Archive })
	n.CreateApplication(enginetest.TenantID, "app", contexts.ContextSpec{Name: "macs"})
	wrapper, err := kwp.NewKWP(wrapping)
	n.Check(err)
	for i, name := range names {
		blob, err := wrapper.Wrap(bytes.Repeat([]byte{byte(i + 1)}, 32))
		n.Check(err)
		switch name {
		case "corrupt":
			blob[len(blob)-1] ^= 1
		case "resident":
			blob = append(keys.NewResident(), make([]byte, 8)...)
		}
		v := keys.Version{
			ID: keys.NewID("macs", [8]byte{byte(i)}), Tenant: enginetest.TenantID, Context: "macs", KeyName: name, Number: 1,
			State: keys.Active, Algorithm: algs.HMACSHA256, Wrapped: blob, CreatedAt: enginetest.Start,
		}
		n.Apply(command.CreateKey{Version: v, NamedKey: keys.NamedKey{
			Tenant: v.Tenant, Name: name, Context: v.Context, Purpose: keys.PurposeMAC, Algorithm: v.Algorithm,
			Protection: keys.HSM, ActiveKey: v.ID, Versions: 1, CreatedAt: v.CreatedAt,
		}})
	}
	state, err := archive.Take()
	n.Check(err)
	key, err := derive.Key(t.Context(), token, 1, derive.Backup)
	n.Check(err)
	var file bytes.Buffer
	created := time.UnixMilli(enginetest.Start).UTC()
	_, err = backupfile.Write(&file, key, backupfile.Manifest{
		ID: backupfile.NewID(created, [8]byte{}), Cluster: state.Cluster, Node: enginetest.NodeID, CreatedAt: created,
		Index: state.Index, Term: state.Term, StateDigest: state.Digest[:], MasterKCV: token.MasterKCV(),
		Program: "1.0", Commands: command.LatestVersion(),
	}, state.Write)
	n.Check(err)
	return file.Bytes()
}

// TestRecoveryOfWrappedKeysResumes runs the last step of Recover against a simulated Luna HSM.
func TestRecoveryOfWrappedKeysResumes(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, dir, vendors := t.Context(), t.TempDir(), hsmtest.Vendors()
	luna := vendors[slices.IndexFunc(vendors, func(v hsmtest.Vendor) bool { return v.Name == "luna" })]
	luna.Rules = append(luna.Rules, hsmtest.FaultsIn(dir))
	token := luna.Token(t)
	softhsmtest.Setenv(t, token.Env)
	cfg := config.HSMConfig{Module: token.Module, TokenLabel: token.TokenLabel, PINFile: filepath.Join(dir, "pin")}
	must(os.WriteFile(cfg.PINFile, token.PIN.Reveal(), 0o600))
	device := hsmops.New(hsmops.Config{
		HSM: cfg, Dir: datadir.Dir(dir), Identity: &datadir.Identity{ClusterID: enginetest.ClusterID},
		Log: slog.New(slog.DiscardHandler),
	})
	t.Cleanup(func() { _ = device.Close() })
	must(device.Open(ctx, sensitive.Bytes{}))
	must(device.Token().Provision(ctx))

	wrapping := bytes.Repeat([]byte{7}, 32)
	file := pilotBackup(t, device.Token(), wrapping, "good", "resident", "corrupt")
	recovery := testkeys.RSA(2048, 0)
	escrowed, err := rsa.EncryptOAEP(sha256.New(), rand.Reader, &recovery.PublicKey, wrapping, nil)
	must(err)
	custodians := &entity.Custodians{Keys: []entity.CustodianKeys{
		{Generation: 1, Transfer: entity.KeyTransfer{OAEP: string(algs.SHA256), WrapSecret: escrowed}},
	}}
	prompts := 0
	// run fails C_GenerateKeyPair with the given code, and checks how many keys the HSM holds afterward.
	run := func(code uint, stored int) (string, error) {
		t.Helper()
		rule := filepath.Join(dir, "C_GenerateKeyPair")
		if code != pkcs11.CKR_OK {
			must(os.WriteFile(rule, fmt.Appendf(nil, "%x", code), 0o600))
		}
		var out strings.Builder
		migration, err := device.MigrateKeys(ctx, bytes.NewReader(file), custodians, func() (*rsa.PrivateKey, error) {
			prompts++
			return recovery, nil
		})
		if err == nil {
			err = reportRecovery(&out, enginetest.ClusterID, "backup", &migration)
		}
		must(os.RemoveAll(rule))
		found, listErr := device.Token().ResidentKeys(ctx)
		if listErr != nil || len(found) != stored || migration.Verified != stored {
			t.Fatalf("stored %v (%v) and reported %+v (%v), want %d keys", found, listErr, migration, err, stored)
		}
		return out.String(), err
	}

	if out, err := run(pkcs11.CKR_DEVICE_MEMORY, 0); err == nil || out != "" {
		t.Errorf("an interrupted import: %v\n%s", err, out)
	}
	out, err := run(pkcs11.CKR_OK, 1)
	if !errors.Is(err, ErrKeysLeftBehind) || !strings.Contains(out, "key corrupt version 1") ||
		strings.Contains(out, "key good") {
		t.Errorf("a key that cannot be imported: %v\n%s", err, out)
	}

	// A key that is already imported needs no shares, and a missing resident key is only a warning.
	file, prompts = pilotBackup(t, device.Token(), wrapping, "good", "resident"), 0
	if out, err := run(pkcs11.CKR_OK, 1); err != nil || prompts != 0 || !strings.Contains(out, "key resident version 1") {
		t.Errorf("a repeated run with %d prompts: %v\n%s", prompts, err, out)
	}
}
