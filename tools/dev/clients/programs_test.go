package clients

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func writePassword(t *testing.T) {
	t.Helper()
	post(t, "secret/data/shop-db", map[string]any{"data": map[string]string{"password": password}})
}

func TestVaultCLI(t *testing.T) {
	equal(t, shell(t, "", recipe(t, "Vault CLI", "sh")), card+password)
}

func TestVaultAgent(t *testing.T) {
	dir := t.TempDir()
	writePassword(t)
	shell(t, dir, recipe(t, "Authentication", "sh"))
	write(t, dir, "agent.hcl", recipe(t, "Vault Agent", "hcl"))
	t.Setenv("VAULT_TOKEN", "")
	run(t, dir, "vault", "agent", "-config=agent.hcl", "-exit-after-auth")
	equal(t, read(t, dir, "db-password"), password)
}

func TestVaultAutoUnseal(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "server.hcl", recipe(t, "OpenBao and Vault auto-unseal", "hcl")+`
		disable_mlock = true
		disable_clustering = true
		storage "file" { path = "data" }
		listener "unix" { address = "socket" }`)
	request := func(path string, args ...string) func() error {
		return func() error {
			_, err := execute(dir, "curl", append(args, "--silent", "--fail", "--unix-socket", "socket", "http://localhost/v1/"+path)...)
			return err
		}
	}
	stop := serve(t, dir, request("sys/seal-status"), "vault", "server", "-config=server.hcl")
	check(t, request("sys/init", "--data", `{"recovery_shares": 1, "recovery_threshold": 1}`)())
	stop()
	post(t, "transit/keys/shop-unseal/rotate", nil)
	serve(t, dir, request("sys/health"), "vault", "server", "-config=server.hcl") // succeeds only if it is unsealed
}

func TestNodeVault(t *testing.T) {
	equal(t, run(t, "", "node", "--eval", recipe(t, "node-vault", "js")), card+"\n")
}

func TestTypedNodeVault(t *testing.T) {
	run(t, "testdata", "node", "typed_calls.cjs")
}

func TestCastellan(t *testing.T) {
	for _, version := range []string{"1", "2"} {
		dir, variant := t.TempDir(), []string{"openstack", "openstack" + version, "version 1", "version " + version, "= 1", "= " + version}
		shell(t, dir, strings.NewReplacer(variant...).Replace(recipe(t, "OpenStack", "sh")))
		token := strings.TrimSpace(read(t, dir, "openstack"+version+".token"))
		write(t, dir, "castellan.conf", configuration(t, "OpenStack", append(variant, "TOKEN", token)...))
		run(t, dir, python, "-c", read(t, "testdata", "castellan_calls.py"))
	}
}

// TestTerraformProvider uses the provider's default configuration, which creates a child token.
func TestTerraformProvider(t *testing.T) {
	dir := t.TempDir()
	tofu, err := exec.LookPath("tofu")
	check(t, err)
	write(t, dir, "main.tf", recipe(t, "Terraform provider", "hcl"))
	run(t, dir, tofu, "init", "-plugin-dir="+filepath.Join(tofu, "../../plugins"))
	shell(t, dir, `tofu apply -auto-approve
		tofu plan -detailed-exitcode
		tofu apply -auto-approve -replace=vault_transit_secret_backend_key.orders -replace=vault_kv_secret_v2.queue
		tofu plan -detailed-exitcode`)
	equal(t, shell(t, dir, "vault kv get -version=1 -field=password secret/shop-queue"), password)
	equal(t, shell(t, dir, "vault read -field=latest_version transit/keys/shop-orders"), "1")
	shell(t, dir, "tofu destroy -auto-approve")
}

func TestAnsible(t *testing.T) {
	dir := t.TempDir()
	writePassword(t)
	write(t, dir, "play.yml", recipe(t, "Ansible", "yaml"))
	t.Setenv("ANSIBLE_REMOTE_TMP", filepath.Join(dir, "remote"))
	run(t, dir, "ansible-playbook", "play.yml")
	equal(t, read(t, dir, "db-password"), password)
}

func TestCosign(t *testing.T) {
	dir, script := t.TempDir(), recipe(t, "cosign", "sh")
	write(t, dir, "release.tar", "original")
	shell(t, dir, script)
	write(t, dir, "release.tar", "modified")
	_, err := execute(dir, "bash", "-c", script[strings.Index(script, "cosign verify-blob"):])
	if err == nil || !strings.Contains(err.Error(), "signature") {
		t.Errorf("verifying a modified file: got %v, want a signature error", err)
	}
}

func TestSOPS(t *testing.T) {
	const secrets = "password: " + password + "\n"
	dir := t.TempDir()
	write(t, dir, "secrets.yaml", secrets)

	equal(t, shell(t, dir, recipe(t, "SOPS", "sh")), secrets)
	if strings.Contains(read(t, dir, "secrets.enc.yaml"), password) {
		t.Error("the encrypted file contains plaintext")
	}

	post(t, "transit/keys/shop-sops/rotate", nil)
	equal(t, run(t, dir, "sops", "--decrypt", "secrets.enc.yaml"), secrets)
}

func TestOpenTofu(t *testing.T) {
	dir := t.TempDir()
	post(t, "transit/keys/shop-state", nil)
	write(t, dir, "main.tf", recipe(t, "OpenTofu", "hcl")+`output "card" { value = "`+card+`" }`)
	shell(t, dir, "tofu init && tofu apply -auto-approve")
	if strings.Contains(read(t, dir, "terraform.tfstate"), card) {
		t.Error("the state file contains plaintext")
	}
	post(t, "transit/keys/shop-state/rotate", nil)
	equal(t, run(t, dir, "tofu", "output", "-raw", "card"), card)
}
