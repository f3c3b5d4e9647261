package dropin

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const table = `nas:/root / nfs rw
/dev/a /srv ext4 rw
#nas:/x /srv/old nfs rw
nas:/x /srv/my\040keys/ nfs4 rw
x /mnt/share fuse.sshfs rw
x /mnt/share/a/b fuse.sshfs rw
/dev/b /top ext4 _netdev
nas:/x /var/nas nfs rw
nas:/x /var/lib/nas nfs rw
nas:/x /opt/nas nfs rw
nas:/x /opt/site/nas nfs rw
`

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestContentAvoidsTheShare(t *testing.T) {
	links := t.TempDir()
	check(t, os.Symlink("/mnt/share/a", links+"/share"))
	check(t, os.Symlink("/a\nUser=root/b", links+"/odd"))
	check(t, os.Symlink("loop", links+"/loop"))
	for dir, want := range map[string]string{
		"/mnt/share": "/mnt", "/mnt/share/a/b/c": "/mnt", "/srv/my keys/a": "/srv", "/srv/old/a": "/srv/old/a",
		"/top/a": "/top/a", "/etc/backups": "/etc/backups", "/var/backups": "/var/backups", "/mnt/later": "/mnt",
		"/var/nas": "/var/nas", "/var/lib/nas/a": "/var/lib/nas/a", "/opt/nas": "/opt/nas", "/opt/site/nas": "/opt/site",
		links + "/share/b": "/mnt", links + "/odd": links + "/odd", links + "/loop": links + "/loop",
	} {
		if got := ParseShares(table).Content(dir); !strings.HasSuffix(got, "\nReadWritePaths=\"-"+want+"\"\n") {
			t.Errorf("%s: got %q, want %s", dir, got, want)
		}
	}
}

func TestMigrateRewritesOnlyGeneratedFiles(t *testing.T) {
	const generated = "# Written by cryptoserve init or join.\n[Unit]\nAfter=remote-fs.target local-fs.target\n" +
		"[Service]\nReadWritePaths=\"-/mnt/share/100%%\"\n"
	dir, shares := t.TempDir(), ParseShares(table)
	files := map[string]string{
		"backup.conf": generated,
		"edited.conf": generated + "Nice=1\n",
		"local.conf":  "[Service]\n#ReadWritePaths=/top\nReadWritePaths=/srv/audit -/mnt\n",
		"manual.conf": "[Unit]\nRequiresMountsFor=/top\n[Service]\nReadWritePaths = /a \\\n \"-/srv/my keys\"\n",
	}
	for name, text := range files {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	check(t, shares.Migrate(dir))
	files["backup.conf"] = shares.Content("/mnt/share/100%")
	for name, want := range files {
		if got, err := os.ReadFile(filepath.Join(dir, name)); err != nil || string(got) != want {
			t.Errorf("%s holds %q, want %q: %v", name, got, want, err)
		}
	}
	want := []Blocker{
		{dir + "/edited.conf", "/mnt/share"}, {dir + "/manual.conf", "/top"}, {dir + "/manual.conf", "/srv/my keys"},
	}
	if got := shares.Blockers(dir); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
