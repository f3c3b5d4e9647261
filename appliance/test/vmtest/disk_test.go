//go:build e2e

package vmtest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var (
	manualSeed = regexp.MustCompile(`(?s)    #cloud-config\n.*?\n    EOF`)
	// The network has no NFS server to mount.
	notInSeed = regexp.MustCompile(`(?m)^    (mounts:.*|EOF)?`)
)

const networkConfig = `version: 2
ethernets:
  lan:
    match: {macaddress: %q}
    addresses: [%s/24]
`

// attachDisk gives the machine a 12 GiB overlay of an image, which stays unchanged.
func (m *machine) attachDisk(path string) {
	format := strings.TrimPrefix(filepath.Ext(path), ".")
	m.host("qemu-img", "create", "-f", "qcow2", "-F", format, "-b", path, "disk.qcow2", "12G")
}

// importOVA verifies the OVA and attaches its disk. All three formats must hold the same data.
func (m *machine) importOVA() {
	const disk = "cryptoserve-disk1.vmdk"
	name := strings.TrimSuffix(*image, ".qcow2")

	m.host("tar", "--extract", "--file", name+".ova")
	m.host("sha256sum", "--check", "--strict", "cryptoserve.mf")
	m.host("qemu-img", "compare", *image, disk)
	m.host("qemu-img", "compare", *image, name+".vhdx")

	m.attachDisk(disk)
}

// attachSeed attaches the manual's cloud-init data, with the machine's name, key and address.
func (m *machine) attachSeed() {
	manual, err := os.ReadFile("../../docs/start/vm.md")
	m.check(err)

	seed := notInSeed.ReplaceAllString(string(manualSeed.Find(manual)), "")
	if seed == "" || strings.Contains(seed, "cmd:") {
		m.t.Fatalf("the manual's seed is %q, want one that runs no command", seed)
	}

	values := strings.NewReplacer(
		"node-1.example.com", m.name,
		"ssh-ed25519 AAAA...", m.host("cat", "key.pub"),
		"ntp.example.com", "127.0.0.1")
	m.writeFile("user-data", values.Replace(seed))
	m.writeFile("meta-data", "instance-id: "+m.name)
	m.writeFile("network-config", fmt.Sprintf(networkConfig, m.mac, m.address))

	m.host("mformat", "-C", "-f", "1440", "-v", "CIDATA", "-i", "seed.img", "::")
	m.host("mcopy", "-i", "seed.img", "user-data", "meta-data", "network-config", "::")
	m.hardware = append(m.hardware, "-drive", "if=virtio,format=raw,readonly=on,file=seed.img")
}

// attachRepository attaches a tar archive of the image's apt repositories, and returns its device in the machine.
func (m *machine) attachRepository() string {
	m.host("bash", "-ec", `exec >repository.tar
		cd "$1"
		tar --create InRelease Packages Packages.gz *_"$2"-1_{amd64,all}.deb cryptoserve-vm-debian`,
		"bash", filepath.Dir(*image), imageVersion())

	m.hardware = append(m.hardware,
		"-drive", "if=none,id=repository,format=raw,readonly=on,file=repository.tar",
		"-device", "virtio-blk-pci,drive=repository,serial=repository")
	return "/dev/disk/by-id/virtio-repository"
}

func imageVersion() string {
	name := strings.TrimSuffix(filepath.Base(*image), "-amd64.qcow2")
	return strings.TrimPrefix(name, "cryptoserve-")
}
