//go:build minio

package config

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	s3credentials "github.com/minio/minio-go/v7/pkg/credentials"

	"cryptoserve/appliance/test/programs"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/record/clustersettings"
)

const (
	minioUser     = "appliance"
	minioPassword = "walrus-secret-key"
	minioBucket   = "backups"
)

// startMinIO starts a server on loopback, with one bucket that has Object Lock and therefore versions.
func startMinIO(t *testing.T) (*os.Process, *minio.Client) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	_ = l.Close()
	server := exec.Command("minio", "server", "--quiet", "--address", address, t.TempDir())
	server.Env = []string{
		"HOME=" + t.TempDir(), "MINIO_ROOT_USER=" + minioUser, "MINIO_ROOT_PASSWORD=" + minioPassword,
		"MINIO_BROWSER=off", "MINIO_UPDATE=off",
	}
	if server.Err != nil {
		t.Fatalf("%v; run this test with 'make test-s3'", server.Err)
	}
	programs.StartUntilCleanup(t, server, syscall.SIGKILL)
	client, err := minio.New(address, &minio.Options{Creds: s3credentials.NewStaticV4(minioUser, minioPassword, "")})
	if err != nil {
		t.Fatal(err)
	}
	for range 120 {
		if err = client.MakeBucket(t.Context(), minioBucket, minio.MakeBucketOptions{ObjectLocking: true}); err == nil {
			return server.Process, client
		}
		time.Sleep(500 * time.Millisecond)
	}
	t.Fatal(err)
	return nil, nil
}

func minioNode(t *testing.T, client *minio.Client, bucket, secret string) *Config {
	setting := fmt.Sprintf("backup.targets: [{name: a, s3: {endpoint: '%s', path_style: true, bucket: %s, "+
		"access_key: %s, secret_key: %s}}]\naudit.archive: a", client.EndpointURL(), bucket, minioUser, secret)
	return with(t, nodeWith(t, "hsm: {module: /module.so}", "{}"), setting)
}

func TestMinIOProbes(t *testing.T) {
	server, client := startMinIO(t)
	expect := func(bucket, secret string, result clustersettings.ProbeResult, cause string) {
		t.Helper()
		next := minioNode(t, client, bucket, secret)
		probes := next.ProbeParts(t.Context(), clustersettings.Values{}.PartsToProbe(next.ClusterValues()))
		if len(probes) == 0 {
			t.Fatal("nothing was probed")
		}
		for _, p := range probes {
			if p.Result != result || !strings.Contains(p.Detail, cause) || strings.Contains(p.Detail, secret) {
				t.Errorf("bucket %s: got %v, want %s with %q", bucket, p, result, cause)
			}
		}
	}
	signal := func(s syscall.Signal) {
		if err := server.Signal(s); err != nil {
			t.Fatal(err)
		}
	}
	expect("absent", minioPassword, clustersettings.Failed, "does not exist")
	expect(minioBucket, "wrong-secret-key", clustersettings.Failed, "denied")
	signal(syscall.SIGSTOP)
	expect(minioBucket, minioPassword, clustersettings.Failed, "")
	signal(syscall.SIGCONT)
	expect(minioBucket, minioPassword, clustersettings.Passed, "")
}

func TestMinIODeleteMarkers(t *testing.T) {
	_, client := startMinIO(t)
	archive, err := minioNode(t, client, minioBucket, minioPassword).Backup.Targets[0].OpenArchive()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"log/0/a", "log/0/b"} {
		if err := archive.Create(t.Context(), name, []byte(name)); err != nil {
			t.Fatal(err)
		}
	}
	err = client.RemoveObject(t.Context(), minioBucket, backupfile.ArchiveDir+"/log/0/b", minio.RemoveObjectOptions{})
	if err != nil {
		t.Fatal(err)
	}
	versioned, ok := archive.(interface {
		Hidden(context.Context) ([]string, error)
	})
	if !ok {
		t.Fatal("the archive cannot list delete markers")
	}
	if got, err := versioned.Hidden(t.Context()); err != nil || !slices.Equal(got, []string{"log/0/b"}) {
		t.Errorf("got %v, %v, want log/0/b", got, err)
	}
}
