package ceremony

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/service/backups"
	"cryptoserve/tools/dev/testenv"
)

// TestCustodiansOfBackups reads the custodian data from backups, including backups that have none.
func TestCustodiansOfBackups(t *testing.T) {
	testenv.Slow(t)
	c, _ := enginetest.Ceremony(t)
	c.Keys = []entity.CustodianKeys{{Generation: 1, Transfer: entity.KeyTransfer{Check: entity.KeyCheckValues{Master: []byte{1, 2, 3, 4, 5, 6, 7, 8}}}}}
	data, err := command.Marshal(c)
	if err != nil {
		t.Fatal(err)
	}
	file := func(blobs ...backupfile.Blob) string {
		var b bytes.Buffer
		m := backupfile.Manifest{
			ID: "backup_20251009t080000z_0123456789abcdef", Cluster: "cluster_1", Node: "node_1", CreatedAt: time.UnixMilli(1760000000000).UTC(), Index: 1,
			Term: 1, StateDigest: make([]byte, 32), Records: 1, MasterKCV: make([]byte, 8), Program: "devel", Commands: 3, Recovery: blobs,
		}
		if _, err := backupfile.Write(&b, sensitive.New(make([]byte, 32)), m, func(io.Writer) error { return nil }); err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(t.TempDir(), "b.csbackup")
		if err := os.WriteFile(path, b.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	got, err := Read(file(backupfile.Blob{Name: backups.RecoveryBlob, Data: data}))
	if err != nil || got.ID != c.ID || MasterCheckValue(got) != "0102030405060708" {
		t.Errorf("Read: got %+v, %v, want ceremony %v with check value 0102030405060708", got, err, c.ID)
	}
	if _, err := Read(file()); err == nil || !strings.Contains(err.Error(), "cluster_1 was created before 'cryptoserved custodians set'") {
		t.Errorf("an older backup: %v", err)
	}
	if _, err := Read(file(backupfile.Blob{Name: backups.RecoveryBlob, Data: data[:len(data)-1]})); err == nil {
		t.Error("a description that was cut was read")
	}
}
