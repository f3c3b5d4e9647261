//go:build e2e

package installtest

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

// TestImage unpacks the OCI image, and runs the job of the manual's pipeline against what the image runs by itself.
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
	if uid, err := strconv.Atoi(image.Config.User); err != nil || uid == 0 {
		t.Errorf("the image's user is %q, but runAsNonRoot in Kubernetes needs a numeric ID other than 0", image.Config.User)
	}
	tree := filepath.Join(dir, "tree")
	if err := os.Mkdir(tree, 0o755); err != nil {
		t.Fatal(err)
	}
	command("tar", "-C", tree, "--exclude=./dev/*", "-xzf", filepath.Join(dir, at(manifest.Layers[0])))

	// A network and processes of its own, as a container has.
	inside := func(user, script string) string {
		t.Helper()
		return command("unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "sh", "-ec", `ip link set lo up
ip link add eth0 type veth peer name peer0
ip address add 192.0.2.7/24 dev eth0
ip link set eth0 up
ip link set peer0 up
echo 192.0.2.7 cryptoserve >>"$0/etc/hosts"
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
	var script []string
	for name, value := range pipeline.Test.Variables {
		script = append(script, "export "+name+"='"+value+"'")
	}
	script = append(script, strings.Join(image.Config.Cmd, " ")+" >/dev/null &")
	script = append(script, pipeline.Test.Script...)
	script = append(script, `curl -fsS --cacert /tmp/ca.pem -H "X-Vault-Token: $CRYPTOSERVE_TOKEN" -d '{"plaintext":"aGk="}' \
https://192.0.2.7:8443/v1/transit/encrypt/new`)

	out := inside(image.Config.User, strings.Join(script, "\n"))
	if !strings.Contains(out, "hello from CI") || !strings.Contains(out, "vault:v1:") {
		t.Errorf("the job printed %s", out)
	}
}
