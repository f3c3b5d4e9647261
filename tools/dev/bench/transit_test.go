package bench

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// transitPath creates its key with the first request.
const transitPath = "/v1/transit/encrypt/bench"

// transitLoad returns a load that encrypts size bytes through the Vault API, in batches if items is not 0.
func transitLoad(tb testing.TB, s *server, size, items int) *load {
	type result struct{ Ciphertext string }
	type response struct {
		Data struct {
			result
			Results []result `json:"batch_results"`
		}
	}
	var body any = map[string][]byte{"plaintext": plaintext(size)}
	if items > 0 {
		body = map[string][]any{"batch_input": slices.Repeat([]any{body}, items)}
	}
	l := newLoad(tb, s, transitPath, body, func(r response) error {
		results := r.Data.Results
		if items == 0 {
			results = []result{r.Data.result}
		}
		if len(results) != max(items, 1) {
			return fmt.Errorf("%d results for %d batch items", len(results), items)
		}
		for _, one := range results {
			if !strings.HasPrefix(one.Ciphertext, "vault:v1:") || len(one.Ciphertext) < size+28 {
				return errors.New("a result is not a transit ciphertext")
			}
		}
		return nil
	})
	l.request = bytes.Replace(l.request, []byte("Authorization: Bearer "), []byte("X-Vault-Token: "), 1)
	return l
}

// transit compares transit encryption with native encryption on one daemon in the default audit mode, and with Vault.
func (s *bench) transit(b *testing.B) {
	dir := s.folder(b, partTransit)
	native := mustStart(b, "native", dir, s.daemon, "dev", "--dir", dir, "--listen", "127.0.0.1:0", "--vault")
	native.prepareAsProduction(b)
	token, err := os.ReadFile(filepath.Join(dir, "vault.token"))
	if err != nil {
		b.Fatal(err)
	}
	adapter := *native
	adapter.name, adapter.token = partTransit, strings.TrimSpace(string(token))
	servers := []*server{&adapter}
	if s.vault != "" {
		servers = append(servers, s.startVault(b))
	}
	for _, items := range []int{0, batchItems} {
		kind, rows := "single", []*row{{name: native.name, load: encryptLoad(b, native, goalSize)}}
		if items > 0 {
			kind, rows[0].load = "batch", batchLoad(b, native, goalSize)
		}
		for _, server := range servers {
			rows = append(rows, &row{name: server.name, load: transitLoad(b, server, goalSize, items)})
		}
		s.take(b, s.rounds, s.slice, rows...)
		for _, r := range rows {
			m := compared(r, rows[0], "native")
			m["items/s"] = m["op/s"] * float64(max(items, 1))
			m["cost-of-native"] = median(ratios(rows[0].slices, r.slices))
			if s.vault != "" {
				m["of-vault"] = median(ratios(r.slices, rows[len(rows)-1].slices))
			}
			show(b, kind+"/"+r.name, m)
		}
	}
}

// startVault starts a Vault development server on loopback, with TLS, the transit engine and the file audit device.
func (s *bench) startVault(b *testing.B) *server {
	check := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	dir, token := s.folder(b, "vault"), rand.Text()
	ca := filepath.Join(dir, "ca.pem")
	check(os.Symlink("vault-ca.pem", ca))
	l, err := net.Listen("tcp", "127.0.0.1:0") // find a free port
	check(err)
	check(l.Close())
	command := func(args ...string) *exec.Cmd {
		cmd := exec.Command(s.vault, args...)
		// A fixed environment keeps the user's own Vault settings out.
		cmd.Env = []string{
			"HOME=" + dir, "DBUS_SESSION_BUS_ADDRESS=disabled:", "VAULT_ADDR=https://" + l.Addr().String(), "VAULT_TOKEN=" + token,
		}
		return cmd
	}
	v, err := startCommand(b.Context(), "vault", dir, command("server", "-dev", "-dev-tls", "-dev-tls-cert-dir="+dir,
		"-dev-no-store-token", "-dev-root-token-id="+token, "-dev-listen-address="+l.Addr().String(), "-log-level=warn"),
		"VAULT_ADDR='https://")
	check(err)
	b.Cleanup(func() { check(v.stop()) })
	v.token, v.sendsChunks = token, true
	for _, args := range [][]string{
		{"secrets", "enable", "-ca-cert=" + ca, "transit"},
		{"audit", "enable", "-ca-cert=" + ca, "file", "file_path=" + filepath.Join(dir, "audit.log")},
	} {
		if out, err := command(args...).CombinedOutput(); err != nil {
			b.Fatalf("vault %s enable: %v: %s", args[0], err, out)
		}
	}
	return v
}
