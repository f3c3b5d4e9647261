package clients

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// cephCluster configures one monitor, one OSD in memory and a gateway, all on the loopback interface.
const cephCluster = `[global]
fsid = 6b1d7c52-30a4-4e0f-9d58-0c7e5a41f2b3
mon host = v2:$MONITOR
auth cluster required = none
auth service required = none
auth client required = none
ms mon client mode = crc
admin socket =
log file =
mon cluster log file = /dev/null
run dir = $DIR
crash dir = $DIR
plugin dir = $LIB/ceph
erasure code dir = $LIB/ceph/erasure-code
osd class dir = $LIB/rados-classes
osd pool default size = 1
osd pool default pg num = 1
osd crush chooseleaf type = 0
mon data = $DIR/mon
mon data avail crit = 0
rgw data = $DIR
rgw frontends = beast endpoint=$GATEWAY
rgw dns name = 127.0.0.1
rgw crypt require ssl = false
[osd]
public addr = 127.0.0.1
cluster addr = 127.0.0.1
osd data = $DIR/osd
osd objectstore = memstore
`

// startCeph starts a cluster whose gateway is set up as the manual describes, and returns the gateway's URL.
func startCeph(t *testing.T, dir string) string {
	t.Helper()
	root, triplet := os.Getenv("TEST_SERVERS")+"-ceph", strings.TrimSpace(run(t, "", "gcc", "-print-multiarch"))
	usr, lib := root+"/usr", root+"/usr/lib/"+triplet
	t.Setenv("PATH", os.Getenv("PATH")+":"+usr+"/bin")
	t.Setenv("LD_LIBRARY_PATH", lib+":"+lib+"/ceph:"+usr+"/lib:"+root+"/lib/"+triplet)
	t.Setenv("PYTHONPATH", usr+"/lib/python3/dist-packages")
	t.Setenv("CEPH_CONF", filepath.Join(dir, "ceph.conf"))
	free := twoFreeAddresses(t)
	values := map[string]string{"DIR": dir, "LIB": lib, "MONITOR": free[0], "GATEWAY": free[1]}
	write(t, dir, "shop.token", os.Getenv("VAULT_TOKEN"))
	write(t, dir, "ceph.conf", os.Expand(cephCluster, func(name string) string { return values[name] })+
		configuration(t, "Ceph Object Gateway", "/etc/ceph", dir))
	succeeds := func(script string) func() error {
		return func() error { _, err := execute(dir, "sh", "-c", script); return err }
	}
	shell(t, dir, "mkdir mon osd; ceph-mon --id a --mkfs")
	serve(t, dir, succeeds("ceph --connect-timeout 5 osd stat"), "ceph-mon", "-d", "--id", "a")
	shell(t, dir, "ceph osd create; ceph-osd --id 0 --mkfs")
	serve(t, dir, succeeds("ceph osd stat | grep '1 up'"), "ceph-osd", "-d", "--id", "0")
	gateway := "http://" + values["GATEWAY"]
	serve(t, dir, succeeds("curl --fail "+gateway), "radosgw", "-d")
	shell(t, dir, "radosgw-admin user create --uid shop --display-name shop --access-key shop --secret-key shop")
	return gateway
}

// TestCephGateway checks that an object is stored encrypted, and is readable only while its key version is.
func TestCephGateway(t *testing.T) {
	dir := t.TempDir()
	s3 := "curl --silent --fail-with-body " + startCeph(t, dir) + "/cards"
	post(t, "transit/keys/shop-objects", nil)
	write(t, dir, "card", card)
	// The bucket is public, because curl 7.88 cannot sign a request with both encryption headers.
	shell(t, dir, s3+" --request PUT --header 'x-amz-acl: public-read-write' --aws-sigv4 aws:amz:default:s3 "+
		"--user shop:shop --header 'x-amz-content-sha256: UNSIGNED-PAYLOAD'")
	shell(t, dir, s3+"/1 --upload-file card --header 'x-amz-server-side-encryption: aws:kms' "+
		"--header 'x-amz-server-side-encryption-aws-kms-key-id: shop-objects' --header 'x-amz-acl: public-read'")
	const pool = "rados --pool default.rgw.buckets.data "
	if stored := shell(t, dir, pool+`get "$(`+pool+`ls)" -`); len(stored) != len(card) || stored == card {
		t.Errorf("the pool holds %q, want a ciphertext of %d bytes", stored, len(card))
	}
	post(t, "transit/keys/shop-objects/rotate", nil)
	equal(t, shell(t, dir, s3+"/1"), card)
	post(t, "transit/keys/shop-objects/config", map[string]int{"min_decryption_version": 2})
	if object, err := execute(dir, "sh", "-c", s3+"/1"); err == nil {
		t.Errorf("read %q after its key version was retired", object)
	}
}
