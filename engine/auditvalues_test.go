package engine_test

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/enginetest/testbed"
)

// withoutValues lists the mutating actions that record no old and new values, and why.
var withoutValues = map[rbac.Action]string{
	rbac.ChangePIN:              "both values are secret",
	rbac.UnsealNode:             "always from sealed to unsealed, and recorded before the protocol version is known",
	rbac.ResumeCluster:          "always from paused to serving, and recorded before the protocol version is known",
	rbac.ForceNewCluster:        "always to the node in the record as the only member, and recorded before the protocol version is known",
	rbac.RunDrill:               "only marks the log, before the protocol version is known",
	rbac.SupersedeNode:          "always from serving to superseded, and recorded before the protocol version is known",
	rbac.ReinstateNode:          "always from superseded to serving, and recorded before the protocol version is known",
	rbac.DismissBackup:          "always from reported to dismissed, for the backup in the record",
	rbac.RejectClusterRequest:   "always from pending to rejected, for the operation and resource in the record",
	rbac.RequestNodeCertificate: "always to a pending request, for the node in the record",
	rbac.RemoveAudit:            "the record names the removed range, and the signed retention statement has the values",
	rbac.ChangeValues:           "holds the values of another action",
}

// TestEveryChangeRecordsValues checks that some test sees old and new values for each mutating action: the golden file
// of the API, or for the remaining actions, a test that calls ExpectValues.
func TestEveryChangeRecordsValues(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	services, err := filepath.Glob("service/*/*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	files = append(files, services...)
	var all []byte
	for _, name := range append(files, "../api/server/testdata/operations.golden") {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, text...)
	}
	seen := map[string]bool{}
	for _, m := range regexp.MustCompile(`audit: (?:change\.values .* cause=)?(\S+).* changes=`).FindAllSubmatch(all, -1) {
		seen[string(m[1])] = true
	}
	for _, action := range rbac.MutatingNames() {
		tested := seen[action] || bytes.Contains(all, []byte(`defer testbed.ExpectValues(t, "`+action+`")`))
		if reason := withoutValues[rbac.Action(action)]; tested == (reason != "") {
			t.Errorf("%s: values tested: %v; reason for recording none: %q", action, tested, reason)
		}
	}
}

// TestNoValuesBeforeVersion4 checks that a released node could still open the log.
func TestNoValuesBeforeVersion4(t *testing.T) {
	t.Parallel()
	w := testbed.New(t, testbed.Unfinalized)
	records := w.Records(func() { w.Rotate("user-pii") })
	if len(records) != 2 || records[1].Changes != nil || records[1].CommitIndex != 0 {
		t.Errorf("got audit records %+v, want 2, the last without changes or a commit index", records)
	}
}
