package sdktest_test

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/api/credentials"
	"cryptoserve/api/sdk"
	"cryptoserve/api/sdk/sdktest"
)

const childVariable = "SDKTEST_CHILD"

// TestInheritedServerIsRejected runs itself in processes that start with a developer's settings.
func TestInheritedServerIsRejected(t *testing.T) {
	if os.Getenv(childVariable) != "" {
		checkInheritedServer(t)
		return
	}

	home := t.TempDir()
	tokenFile := filepath.Join(home, "apps", "app_shop_0123456789abcdef.json")
	app := credentials.App{AppID: "app_shop_0123456789abcdef", AppName: "shop", AccessToken: "token", Server: "https://real.invalid"}
	if err := os.Mkdir(filepath.Dir(tokenFile), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := credentials.Save(tokenFile, app); err != nil {
		t.Fatal(err)
	}

	for _, setting := range []string{"CRYPTOSERVE_SERVER=" + app.Server, "CRYPTOSERVE_TOKEN_FILE=" + tokenFile, "SAVED=only"} {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = []string{childVariable + "=1", "PATH=" + os.Getenv("PATH"), "CRYPTOSERVE_HOME=" + home, setting}
		if output, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("with %s: %v\n%s", setting, err, output)
		}
	}
}

func checkInheritedServer(t *testing.T) {
	t.Helper()
	config := sdktest.Config{Binary: fakeServer(t)}
	open := func(cfg sdk.Config) error {
		cfg.Name = "shop"
		_, err := sdk.Open(t.Context(), cfg)
		return err
	}

	t.Run("while a node runs", func(t *testing.T) {
		node := sdktest.New(t, config)
		if err := open(sdk.Config{}); err == nil || !strings.Contains(err.Error(), "a test node is running") {
			t.Errorf("got %v, want the inherited server to be rejected", err)
		}

		token := client.StaticToken(node.Token)
		if err := open(sdk.Config{Client: client.Config{Server: node.URL, CA: node.CA, Token: token}}); err != nil {
			t.Error(err)
		}

		t.Setenv("CRYPTOSERVE_SERVER", node.URL)
		if err := open(sdk.Config{Client: client.Config{Token: token}}); err != nil {
			t.Error(err)
		}
	})

	if err := open(sdk.Config{}); err != nil {
		t.Fatal("without a node:", err)
	}
	if _, err := sdktest.Start(t.Context(), config); err == nil || !strings.Contains(err.Error(), "an earlier sdk.Open") {
		t.Errorf("got %v, want an error about the earlier client", err)
	}
}

// fakeServer returns a program that announces itself as 'cryptoserved dev' does.
func fakeServer(t *testing.T) string {
	t.Helper()
	server := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(server.Close)

	dir := t.TempDir()
	script := "#!/bin/sh\ntrap 'exit 0' TERM\necho ready " + server.URL + "\necho dir " + dir + "\nwhile :; do sleep 0.05; done\n"
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for name, content := range map[string][]byte{"server": []byte(script), "ca.pem": ca} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "server")
}
