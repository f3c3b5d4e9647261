package backupfile

import (
	"errors"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/sensitive"
)

func TestS3SigningRegion(t *testing.T) {
	for _, tt := range []struct{ endpoint, configured, want string }{
		{"https://s3.eu-central-1.amazonaws.com", "", "eu-central-1"},
		{"https://s3.dualstack.ap-south-1.amazonaws.com:443", "", "ap-south-1"},
		{"https://s3.eu-central-1.amazonaws.com", "eu-west-1", "eu-west-1"},
		{"https://s3.amazonaws.com", "", "us-east-1"},
		{"https://s3.example.com", "", "us-east-1"},
	} {
		target, err := NewS3(S3Config{
			Endpoint: tt.endpoint, Region: tt.configured, Bucket: testBucket,
			AccessKey: testAccessKey, SecretKey: sensitive.New([]byte(testSecretKey)),
			Ready: func() error { return errors.New("the test must send no request") },
		})
		if err != nil {
			t.Fatal(err)
		}

		signed, err := target.core.PresignedGetObject(t.Context(), testBucket, "backup", time.Minute, nil)
		if err != nil {
			t.Fatal(err)
		}

		if scope := signed.Query().Get("X-Amz-Credential"); !strings.Contains(scope, "/"+tt.want+"/") {
			t.Errorf("%s with region %q signs for %s, want the region %s", tt.endpoint, tt.configured, scope, tt.want)
		}
	}
}
