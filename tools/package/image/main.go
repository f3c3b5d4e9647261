// Command image converts a root file system archive to an OCI image, without a container engine.
//
// Usage:
//
//	image VERSION UID TREE.tar DIR
//
// UID is the service account's ID in the archive. Kubernetes rejects a user name under runAsNonRoot.
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"strconv"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// data is the data directory in the container.
const data = "/var/lib/cryptoserve"

func main() {
	if len(os.Args) != 5 {
		fmt.Fprintln(os.Stderr, "usage: image VERSION UID TREE.tar DIR")
		os.Exit(2)
	}
	if err := write(os.Args[1], os.Args[2], os.Args[3], os.Args[4]); err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

// write creates an OCI image layout in dir, with SOURCE_DATE_EPOCH as its timestamp.
func write(version, uid, tree, dir string) error {
	if id, err := strconv.Atoi(uid); err != nil || id <= 0 {
		return fmt.Errorf("invalid UID %q; specify the service account's numeric ID", uid)
	}

	seconds, err := strconv.ParseInt(os.Getenv("SOURCE_DATE_EPOCH"), 10, 64)
	if err != nil {
		return fmt.Errorf("SOURCE_DATE_EPOCH: %w", err)
	}
	layer, err := tarball.LayerFromFile(tree, tarball.WithMediaType(types.OCILayer))
	if err != nil {
		return err
	}
	image, err := mutate.Append(mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON),
		mutate.Addendum{Layer: layer, History: v1.History{CreatedBy: "make image"}})
	if err != nil {
		return err
	}
	file, err := image.ConfigFile()
	if err != nil {
		return err
	}
	file = file.DeepCopy()
	file.Created = v1.Time{Time: time.Unix(seconds, 0).UTC()}
	file.OS, file.Architecture = "linux", runtime.GOARCH
	file.Config = v1.Config{
		User:         uid,
		WorkingDir:   data,
		Env:          []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin"},
		Cmd:          []string{"cryptoserved", "dev", "--vault", "--dir", data, "--config", "/etc/cryptoserve/ci.yaml"},
		ExposedPorts: map[string]struct{}{"8443/tcp": {}},
		Volumes:      map[string]struct{}{data: {}},
		Labels:       map[string]string{"org.opencontainers.image.version": version, "org.opencontainers.image.licenses": "Apache-2.0"},
	}
	if image, err = mutate.ConfigFile(image, file); err != nil {
		return err
	}
	return writeLayout(image, tagOf(version), dir)
}

// separators matches the text between the alphanumeric parts of a version.
var separators = regexp.MustCompile(`[^A-Za-z0-9]+`)

// tagOf converts a package version to a valid Docker tag and OCI reference: 1.4.0~rc1-1 becomes 1.4.0-rc1-1.
func tagOf(version string) string {
	return separators.ReplaceAllStringFunc(version, func(separator string) string {
		if separator == "." {
			return separator
		}
		return "-"
	})
}

// writeLayout writes an OCI image layout to an empty or new directory. It adds the manifest.json that docker load needs
// with the classic image store.
func writeLayout(image v1.Image, tag, dir string) error {
	if entries, _ := os.ReadDir(dir); len(entries) > 0 {
		return fmt.Errorf("%s is not empty; specify a new or empty directory", dir)
	}
	path, err := layout.Write(dir, empty.Index)
	if err != nil {
		return err
	}
	name := "cryptoserve:" + tag
	err = path.AppendImage(image, layout.WithPlatform(v1.Platform{OS: "linux", Architecture: runtime.GOARCH}),
		layout.WithAnnotations(map[string]string{
			"org.opencontainers.image.ref.name": tag,
			"io.containerd.image.name":          "docker.io/library/" + name,
		}))
	if err != nil {
		return err
	}
	manifest, err := image.Manifest()
	if err != nil {
		return err
	}
	blob := func(d v1.Descriptor) string { return "blobs/" + d.Digest.Algorithm + "/" + d.Digest.Hex }
	entry := tarball.Descriptor{Config: blob(manifest.Config), RepoTags: []string{name}}
	for _, layer := range manifest.Layers {
		entry.Layers = append(entry.Layers, blob(layer))
	}
	encoded, err := json.Marshal(tarball.Manifest{entry})
	if err != nil {
		return err
	}
	return path.WriteFile("manifest.json", encoded, 0o644)
}
