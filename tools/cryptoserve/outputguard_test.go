package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"cryptoserve/engine/material/custodian"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

func newGuardBench(t *testing.T) *outputBench {
	testenv.Sequential(t)
	return newOutputBench(t, newOutputNode(t), "")
}

func TestUndeclaredCommandOpensNoOutput(t *testing.T) {
	if _, err := new(app).openSink(filepath.Join(t.TempDir(), "out")); !errors.Is(err, errUndeclaredOutput) {
		t.Errorf("got %v, want %v", err, errUndeclaredOutput)
	}
}

func TestBatchReplacesItsInputOnlyWithoutLoss(t *testing.T) {
	b := newGuardBench(t)
	for command, line := range map[string]string{"encrypt": plainLine, "decrypt": cipherLine} {
		failing := strings.Replace(line, `"1"`, `"bad"`, 1)
		withAAD := strings.Replace(line, `{`, `{"associated_data":"AAEC",`, 1)
		for _, last := range []string{failing, withAAD} {
			b.write("DATA", line+last)
			if stderr := b.expectKept("DATA", "batch "+command+" --context x DATA -o DATA"); !strings.Contains(stderr, "not replaced") {
				t.Errorf("batch %s with %s reported %q", command, last, stderr)
			}
		}
	}

	b.write("DATA", cipherLine+`{"reference":"bad","ciphertext":"AQID","associated_data":"BAUG"}`)
	code, _ := b.run("batch rewrap --context x DATA -o DATA")
	got := b.read("DATA")
	if code != exitError || !strings.Contains(got, `"k2"`) || !strings.Contains(got, `"AQID","associated_data":"BAUG"`) {
		t.Errorf("exit code %d, %s; want one rewrapped and one unchanged item", code, got)
	}
}

func TestInPlaceNeedsAnAtomicReplacement(t *testing.T) {
	b := newGuardBench(t)
	b.expectRefused("DATA", "encrypt --context x --aad-file DATA DATA -o DATA", "--aad-file")

	f, err := os.OpenFile("DATA", os.O_RDWR, 0)
	b.must(err)
	defer func() { b.must(f.Close()) }()
	b.expectRefused("DATA", fmt.Sprintf("encrypt --context x DATA -o /dev/fd/%d", f.Fd()), "same file")
}

func TestSecretAndCiphertextNeedSeparateFiles(t *testing.T) {
	b := newGuardBench(t)
	b.write("empty", "")
	for _, flags := range []string{
		"--secret-out new --ciphertext-out ./new",
		"--secret-out empty --ciphertext-out " + b.namesOf("empty")[1],
		"--secret-out empty >> empty",
		"--ciphertext-out empty >> empty",
	} {
		if code, stderr := b.run("datakey --context x --force " + flags); code != exitUsage {
			t.Errorf("%s: exit code %d: %s", flags, code, stderr)
		}
	}
}

func TestForcedInitKeepsTheFilesThatItsAnswersName(t *testing.T) {
	b := newGuardBench(t)
	ceremony, err := custodian.Encode(&entity.Custodians{ID: "ceremony"})
	b.must(err)
	b.write("ceremony.pem", string(ceremony))
	b.write("answers/token", precious)
	b.write("answers/init.yaml", "owners: [alice]\ncustodians: ceremony.pem\ncluster_settings:\n  metrics.token_file: token\n")

	for _, name := range []string{"ceremony.pem", "answers/token"} {
		b.expectRefused(name, "init --file answers/init.yaml --force -o "+name, "same file")
	}
}

func TestUserRenewsOwnTokenFile(t *testing.T) {
	newGuardBench(t).expectReplaced("app.token", "user credential create alice -o app.token")
}

func TestFileThatFillsDuringTheRequestSurvives(t *testing.T) {
	b := newGuardBench(t)
	b.write("empty", "")

	for _, name := range []string{"new", "empty"} {
		b.node.hook.Lock()
		b.node.onWrite = func() { b.write(name, precious) }
		b.node.hook.Unlock()

		code, stderr := b.run("datakey --context x --secret-out " + name)
		if code != exitError || !strings.Contains(stderr, "--force") || b.read(name) != precious {
			t.Errorf("%s: exit code %d, content %q: %s", name, code, b.read(name), stderr)
		}
	}
}

func TestConcurrentCommitsLoseNoResult(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "key")
	if err := os.WriteFile(path, nil, secretMode); err != nil {
		t.Fatal(err)
	}

	var wg sync.WaitGroup
	results := make([]error, 8)
	for i := range results {
		s, err := newFileSink(path, fileOptions{secret: true, keepsContent: true})
		if err != nil {
			t.Fatal(err)
		}
		wg.Go(func() {
			_, err := fmt.Fprint(s, i)
			results[i] = errors.Join(err, s.Commit())
		})
	}
	wg.Wait()

	var stored []string
	names, _ := filepath.Glob(filepath.Join(dir, "*"))
	for _, name := range names {
		content, _ := os.ReadFile(name)
		stored = append(stored, string(content))
	}

	if !slices.Contains(results, nil) {
		t.Errorf("every commit failed: %v", results)
	}
	for i, err := range results {
		if err == nil && !slices.Contains(stored, fmt.Sprint(i)) {
			t.Errorf("result %d was committed and then lost; the files hold %q", i, stored)
		}
	}
}

func TestSecretMode(t *testing.T) {
	for _, tt := range []struct {
		old, want     fs.FileMode
		assignedGroup bool
	}{
		{old: 0o400, want: 0o400},
		{old: 0o640, want: 0o600},
		{old: 0o660, want: 0o640, assignedGroup: true},
		{old: 0o644, want: 0o600, assignedGroup: true},
	} {
		if got := privateMode(tt.old, tt.assignedGroup); got != tt.want {
			t.Errorf("%o, assigned group %t: got %o, want %o", tt.old, tt.assignedGroup, got, tt.want)
		}
	}
}
