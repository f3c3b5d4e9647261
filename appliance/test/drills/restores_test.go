package drills

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// password is the password of the user who logs in after a site restore.
const password = "a long enough password"

// siteLoss recovers a site from a backup and a copy of an HSM.
func siteLoss(s *site) *outcome {
	first, safe := s.hosts[0], filepath.Join(s.dir, "safe")
	s.addRescuer()
	s.mustRun(fmt.Sprintf("cryptoserve backup create && mkdir %[2]s && cp -r %[1]s/token %[1]s/token.pin %[1]s/token.so-pin %[1]s/ca.pem %[2]s && "+
		"cp %[1]s/backups/* %[2]s/b.csbackup", first.dir, safe))
	o := &outcome{began: time.Now()}
	for _, m := range s.hosts {
		s.kill(m)
	}
	o.symptom = s.awaitRejection()
	for _, m := range s.hosts {
		if err := os.RemoveAll(m.dir); err != nil {
			s.t.Fatal(err)
		}
	}
	fresh := s.newHost()
	s.prepare(fresh)
	s.mustRun(fmt.Sprintf("rm -r %[2]s/token && cp -r %[1]s/token* %[2]s && mkdir %[3]s && cp %[1]s/ca.pem %[3]s", safe, fresh.dir, first.dir))
	s.placeholders["BACKUP"] = filepath.Join(safe, "b.csbackup")
	s.target = fresh
	s.follow(sectionCommands(s.t, "site-loss", "Restore the backup"), fresh)
	s.signInAgain("rescuer")
	s.awaitHealthy()
	o.recoveryTime = time.Since(o.began)
	return o
}

// madeBefore finds the backup in the row below a restore.
var madeBefore = regexp.MustCompile(`(?m)^\S+ +restore +done .*\n\S+ +backup +done .* (backup_\w+) `)

// undoRestore returns to the state before an older backup was restored. It requires two operators.
func undoRestore(s *site) *outcome {
	for _, name := range []string{"alice", "bob"} {
		s.mustRun(fmt.Sprintf("cryptoserve invitation create --role owner --role operator -o %[1]s/%[2]s.code && "+
			"cryptoserve invitation accept %[2]s --code-file %[1]s/%[2]s.code --password-file <(printf '%[3]s')", s.dir, name, password))
	}
	s.mustRun("cryptoserve backup create --output json")
	older := field(s.t, s.output, "backup")
	s.mustRun("cryptoserve user create newcomer --role viewer --password-file <(printf 'one more long password')")
	s.encryptSamples("after the backup")
	o := &outcome{began: time.Now(), served: true}
	s.mustRun(fmt.Sprintf("cryptoserve backup restore %[1]s --confirm %[1]s --force --reason 'a slip'", older))
	s.requireUserStatus("newcomer", "disabled")
	o.symptom = "a user is disabled"
	s.encryptSamples("after the mistake")
	s.signIn("alice")
	s.mustRun("cryptoserve backup list --runs")
	made := madeBefore.FindStringSubmatch(s.output)
	if made == nil {
		s.t.Fatalf("nobody could tell which backup was made before the restore:\n%s", s.output)
	}
	s.placeholders["BACKUP"] = made[1]
	if err := s.tryRun(runbookCommands(s.t, "undo-restore")[1]); err == nil || !strings.Contains(s.output, "requires a second approver") {
		s.t.Fatalf("the first operator is told %q, %v", s.output, err)
	}
	s.signIn("bob")
	s.followRunbook("undo-restore", s.target)
	s.requireUserStatus("newcomer", "active")
	s.awaitHealthy()
	o.recoveryTime = time.Since(o.began)
	return o
}

// addRescuer creates a user who can log in with a password.
func (s *site) addRescuer() {
	s.t.Helper()
	s.mustRun(fmt.Sprintf("cryptoserve user create rescuer --role owner --role operator --password-file <(printf '%s')", password))
}

// requireUserStatus checks whether a user is active or disabled.
func (s *site) requireUserStatus(name, want string) {
	s.t.Helper()
	s.mustRun("cryptoserve user show --output json " + name)
	if got := field(s.t, s.output, "status"); got != want {
		s.t.Fatalf("user %s is %s, want %s", name, got, want)
	}
}

// signIn makes a user the operator who runs the following commands.
func (s *site) signIn(name string) {
	s.t.Helper()
	s.mustRun(fmt.Sprintf("cryptoserve login --user %s --password-stdin < <(printf '%s')", name, password))
	s.saveSession()
}

// signInAgain obtains a new operator session and application tokens, because a rebuilt site accepts no earlier ones.
func (s *site) signInAgain(name string) {
	s.t.Helper()
	s.signIn(name)
	s.renewTokens()
}

// saveSession uses the session of the latest login for the following commands.
func (s *site) saveSession() {
	s.t.Helper()
	credentials, err := os.ReadFile(filepath.Join(s.dir, "credentials.json"))
	s.must(err)
	s.write(s.hosts[0], "owner.token", field(s.t, string(credentials), "token"))
}

// renewTokens saves the session of the latest login and obtains new application tokens.
func (s *site) renewTokens() {
	s.t.Helper()
	s.saveSession()
	s.mustRun("cryptoserve app rotate demo --output json")
	s.write(s.hosts[0], "app.token", field(s.t, s.output, "access_token"))
}

// field returns a string field of a JSON object.
func field(t *testing.T, object, name string) string {
	t.Helper()
	_, rest, found := strings.Cut(object, `"`+name+`": "`)
	value, _, ended := strings.Cut(rest, `"`)
	if !found || !ended {
		t.Fatalf("there is no %s", name)
	}
	return value
}
