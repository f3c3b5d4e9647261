package clients

import (
	"os"
	"strings"
	"testing"

	sops "github.com/getsops/sops/v3/hcvault"
	vault "github.com/hashicorp/vault/api"
	wrapping "github.com/openbao/go-kms-wrapping/v2"
	"github.com/openbao/go-kms-wrapping/wrappers/transit/v2"
	"github.com/tink-crypto/tink-go-hcvault/v2/integration/hcvault"
)

// python is the interpreter that can import Debian's packages.
const python = "/usr/bin/python3"

// The recipes print these values.
const (
	card     = "4111111111111111"
	password = "tr0ub4dor"
)

// containsRecipe fails the test unless this file contains each line of a Go recipe.
func containsRecipe(t *testing.T, heading string) {
	t.Helper()
	source := read(t, ".", "libraries_test.go")
	for line := range strings.Lines(recipe(t, heading, "go")) {
		if !strings.Contains(source, "\t"+line) {
			t.Errorf("the test does not run this line of the recipe: %s", line)
		}
	}
}

func TestLibraryHvac(t *testing.T) {
	equal(t, run(t, "", python, "-c", recipe(t, "hvac", "python")), card+"\n"+password+"\n")

	dir := t.TempDir()
	shell(t, dir, recipe(t, "Authentication", "sh"))
	run(t, dir, python, "-c", read(t, "testdata", "hvac_calls.py"))
}

func TestLibrarySOPS(t *testing.T) {
	ctx, dataKey := t.Context(), []byte(card+card)
	key, err := sops.NewMasterKeyFromURI(os.Getenv("VAULT_ADDR") + "/v1/transit/keys/shop-sops")
	check(t, err)
	err = key.EncryptContext(ctx, dataKey)
	check(t, err)
	post(t, "transit/keys/shop-sops/rotate", nil)
	decrypted, err := key.DecryptContext(ctx)
	check(t, err)
	equal(t, decrypted, card+card)
}

func TestLibraryTink(t *testing.T) {
	containsRecipe(t, "Tink")
	plaintext := []byte(card)
	client, err := vault.NewClient(nil)
	check(t, err)
	aead, err := hcvault.NewAEAD("/transit/keys/shop-tink", client.Logical())
	check(t, err)
	ciphertext, err := aead.Encrypt(plaintext, []byte("row 1"))
	check(t, err)
	decrypted, err := aead.Decrypt(ciphertext, []byte("row 1"))
	check(t, err)
	equal(t, decrypted, card)
	if _, err := aead.Decrypt(ciphertext, []byte("row 2")); err == nil {
		t.Error("the ciphertext decrypts with other associated data")
	}
}

func TestLibraryOpenBaoSeal(t *testing.T) {
	seal := transit.NewWrapper()
	_, err := seal.SetConfig(t.Context(), wrapping.WithConfigMap(map[string]string{"mount_path": "transit/", "key_name": "shop-bao"}))
	check(t, err)
	t.Cleanup(func() { check(t, seal.Finalize(t.Context())) })
	before, err := seal.Encrypt(t.Context(), []byte(password))
	check(t, err)
	post(t, "transit/keys/shop-bao/rotate", nil)
	after, err := seal.Encrypt(t.Context(), []byte(password))
	check(t, err)
	equal(t, before.KeyInfo.KeyId+" "+after.KeyInfo.KeyId, "v1 v2")
	decrypted, err := seal.Decrypt(t.Context(), before)
	check(t, err)
	equal(t, decrypted, password)
}
