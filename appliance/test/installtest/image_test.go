//go:build e2e

package installtest

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
)

// TestImage unpacks the OCI image, runs the job of the manual's pipeline in it, and then what the image runs by itself.
func TestImage(t *testing.T) {
	requirePackages(t)
	archive := filepath.Join(*packages, "cryptoserve-image.tar")
	dir := t.TempDir()
	command := func(name string, args ...string) string {
		t.Helper()
		out, err := exec.Command(name, args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
		}
		return string(out)
	}
	command("tar", "-C", dir, "-xf", archive)
	// Both archive formats must load under the name that the manual gives.
	tag := strings.NewReplacer("~", "-", "+", "-").Replace(version(t)) + "-1"
	command("skopeo", "inspect", "--config", "oci:"+dir+":"+tag)
	command("skopeo", "inspect", "--config", "docker-archive:"+archive+":cryptoserve:"+tag)
	type blob struct{ Digest string }
	read := func(into any, path string) {
		t.Helper()
		raw, err := os.ReadFile(filepath.Join(dir, path))
		if err == nil {
			err = json.Unmarshal(raw, into)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	at := func(b blob) string { return "blobs/" + strings.Replace(b.Digest, ":", "/", 1) }
	var index struct{ Manifests []blob }
	var manifest struct {
		Config blob
		Layers []blob
	}
	var image struct {
		Config struct {
			User string
			Cmd  []string
		}
	}
	read(&index, "index.json")
	read(&manifest, at(index.Manifests[0]))
	read(&image, at(manifest.Config))
	tree := filepath.Join(dir, "tree")
	if err := os.Mkdir(tree, 0o755); err != nil {
		t.Fatal(err)
	}
	command("tar", "-C", tree, "--exclude=./dev/*", "-xzf", filepath.Join(dir, at(manifest.Layers[0])))

	// A network and processes of its own, as a container has.
	inside := func(user, script string) string {
		t.Helper()
		return command("unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "sh", "-ec", `ip link set lo up
mount -t proc proc "$0/proc"
mount --rbind /dev "$0/dev"
exec chroot --userspec="$1" "$0" env -i HOME=/tmp PATH=/usr/sbin:/usr/bin:/sbin:/bin bash -ec "$2"`, tree, user, script)
	}
	var pipeline struct {
		Test struct {
			Variables map[string]string
			Script    []string
		}
	}
	if err := yaml.Unmarshal([]byte(codeBlocks(t, "develop/ci.md", "Container image")[0]), &pipeline); err != nil {
		t.Fatal(err)
	}
	job := strings.Join(pipeline.Test.Script, "\n")
	for name, value := range pipeline.Test.Variables {
		job = "export " + name + "=" + value + "\n" + job
	}
	if out := inside("root", job); !strings.Contains(out, "hello from CI") {
		t.Errorf("the job printed %s", out)
	}
	out := inside(image.Config.User, strings.Join(image.Config.Cmd, " ")+` >/tmp/out &
until grep ^ready /tmp/out; do kill -0 $!; sleep 0.1; done
curl --fail --cacert /var/lib/cryptoserve/ca.pem --resolve cryptoserve:8443:127.0.0.1 https://cryptoserve:8443/health/ready`)
	if !strings.Contains(out, "ready") {
		t.Errorf("the image runs %s", out)
	}
}
