//go:build unix

package credentials

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/sys/filelock"
)

const node1, node2, node3 = "https://node-1:8443", "https://node-2:8443", "https://node-3:8443"

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestLocate(t *testing.T) {
	for want, got := range map[string]Store{
		"/override": Locate("/override", "/home/a"), "/home/a/.cryptoserve": Locate("", "/home/a"), "": Locate("", ""),
	} {
		if got.Dir != want {
			t.Errorf("got %q, want %q", got.Dir, want)
		}
	}
}

// TestFileFormats pins the bytes that other programs read.
func TestFileFormats(t *testing.T) {
	for want, content := range map[string]any{
		`{"server": "s","ca": "c","token": "t","user": "u","expires_at": "e","local": true,"server_url": "l","session_cookie": "k","learned": "n"}`: Session{
			"s", "c", "t", "u", "e", true, "l", "k", "n",
		},
		`{"app_id": "i","app_name": "n","environment": "e","access_token": "a","refresh_token": "r","server": "s","ca": "c"}`: App{
			AppID: "i", AppName: "n", Environment: "e", AccessToken: "a", RefreshToken: "r", Server: "s", CA: "c",
		},
	} {
		path := filepath.Join(t.TempDir(), "file.json")
		check(t, Save(path, content))
		got, err := os.ReadFile(path)
		check(t, err)
		if want = strings.NewReplacer("{", "{\n  ", ",", ",\n  ", "}", "\n}\n").Replace(want); string(got) != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

func TestLockNames(t *testing.T) {
	store := Store{t.TempDir()}
	registration, err := store.LockRegistration(t.Context())
	check(t, err)
	defer registration.Close()
	update, err := Lock(t.Context(), store.SessionPath())
	check(t, err)
	defer update.Close()
	for _, name := range []string{"apps/register.lock", "credentials.json.lock"} {
		if _, err := filelock.Try(filepath.Join(store.Dir, name)); !errors.Is(err, filelock.ErrLocked) {
			t.Errorf("%s: got %v, want %v", name, err, filelock.ErrLocked)
		}
	}
}

func TestLoadSession(t *testing.T) {
	store := Store{t.TempDir()}
	if s, err := store.LoadSession(ReadFile); s != nil || err != nil {
		t.Errorf("without a file: %v, %v", s, err)
	}
	const cluster = node1 + "," + node2
	for serverURL, want := range map[string][2]string{node1: {cluster, "ca"}, cluster: {cluster, "ca"}, node3: {node3, ""}} {
		check(t, Save(store.SessionPath(), map[string]any{
			"server": cluster, "ca": "ca", "token": "old", "server_url": serverURL, "session_cookie": "new", "user": struct{}{},
		}))
		s, err := store.LoadSession(ReadFile)
		check(t, err)
		if [2]string{s.Server, s.CA} != want || s.Token != "new" {
			t.Errorf("server_url %s: got %+v", serverURL, s)
		}
	}

	// A tolerated member must not hide a mistyped CA, which would select the system roots.
	for _, invalid := range []string{`{"token": SECRET}`, `{"user": {}, "server": "s", "token": "t", "ca": 5}`} {
		check(t, os.WriteFile(store.SessionPath(), []byte(invalid), 0o600))
		_, err := store.LoadSession(ReadFile)
		if _, ok := errors.AsType[*FormatError](err); !ok {
			t.Errorf("%s: got %v, want a FormatError", invalid, err)
		}
	}
	check(t, os.Chmod(store.SessionPath(), 0o640))
	_, err := store.LoadSession(ReadFile)
	if _, ok := errors.AsType[*ModeError](err); !ok {
		t.Errorf("mode 0640: %v", err)
	}
	check(t, store.RemoveSession())
	check(t, store.RemoveSession())
}

func TestFindAppPrefersTheNewestMatch(t *testing.T) {
	store := Store{t.TempDir()}
	check(t, os.Mkdir(store.AppsDir(), 0o700))
	oldestFirst := []string{"app_shop_1", "app_shop_3", "app_shop_2", "app_other_1", "shop_development"}
	for i, id := range oldestFirst {
		app := App{AccessToken: "a", AppID: id, AppName: "shop"}
		if id == "app_other_1" {
			app.AppName = "other"
		}
		path, changed := filepath.Join(store.AppsDir(), app.FileName()), time.Unix(int64(1000+i), 0)
		check(t, Save(path, app))
		check(t, os.Chtimes(path, changed, changed))
	}
	if got := store.FindApp(func(a *App) bool { return a.AppName == "shop" }); filepath.Base(got) != "app_shop_2.json" {
		t.Errorf("found %q", got)
	}
	if files := store.Files(); len(files) != len(oldestFirst)+1 || !slices.Contains(files, store.SessionPath()) {
		t.Errorf("files: %v", files)
	}
}

func TestSameClusterAcceptsLists(t *testing.T) {
	for _, c := range []struct {
		saved, named string
		want         bool
	}{
		{node1, node1 + "/", true},
		{node1, node2 + "," + node1, true},
		{node1 + "," + node2, node1 + "," + node2, true},
		{node1 + ", " + node2, node2, true},
		{node1, node2, false},
		{node1 + "," + node2, node3, false},
		{node1 + ",", node3 + ",", false},
	} {
		if got := SameCluster(c.saved, c.named); got != c.want {
			t.Errorf("SameCluster(%q, %q) = %v, want %v", c.saved, c.named, got, c.want)
		}
	}
}

func TestNodesListsEachNodeOnce(t *testing.T) {
	app := App{Servers: []string{"https://a:1", "https://A:1", "https://c:1/"}}
	if got := app.Nodes(); got != "https://a:1,https://c:1" {
		t.Errorf("got %v, want nodes https://a:1,https://c:1", got)
	}
}
