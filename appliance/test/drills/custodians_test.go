package drills

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// allHSMsLost runs the documented key ceremony, and then recovers a site from only a backup and three of five custodian
// shares.
func allHSMsLost(s *site) *outcome {
	ceremony, safe := filepath.Join(s.dir, "ceremony"), filepath.Join(s.dir, "safe")
	s.addRescuer()
	s.mustRun("cryptoserve cluster rotate-master-key --rotate-keys --force") // custodians get every master key
	paper := func(number int) string {
		text, err := os.ReadFile(filepath.Join(ceremony, fmt.Sprintf("share-%d.txt", number)))
		if err != nil {
			return "" // there is none yet
		}
		return string(text)
	}
	s.stdin = func() string { return paper(4) }
	s.placeholders["DIR"] = ceremony
	node := s.hosts[1]
	s.stop(node)
	s.followRunbook("../operate/ceremony", node)
	s.stdin = nil
	s.awaitHealthy()
	s.mustRun(fmt.Sprintf("mkdir %[2]s && cp %[1]s/ca.pem %[2]s && cp %[1]s/backups/* %[2]s/b.csbackup", s.hosts[0].dir, safe))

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
	s.mustRun(fmt.Sprintf("mkdir %[2]s && cp %[1]s/ca.pem %[2]s", safe, s.hosts[0].dir))
	s.placeholders["BACKUP"], s.placeholders["FILE"] = filepath.Join(safe, "b.csbackup"), fresh.config()
	s.stdin = func() string { return paper(2) + paper(5) }
	if err := s.tryRun(runbookCommands(s.t, "all-hsms-lost")[0]); err == nil || !strings.Contains(s.output, "only 2 distinct shares") {
		s.t.Fatalf("two of three shares: %v, %s", err, s.output)
	}
	s.stdin = func() string { return paper(2) + paper(5) + paper(1) }
	s.must(os.RemoveAll(filepath.Join(fresh.dir, "token"))) // then it is made
	for _, function := range []string{
		"C_InitPIN",         // the token has no user PIN
		"C_GenerateKeyPair", // the token is empty
		"C_UnwrapKey",       // it has the node and join key pairs
		"C_WrapKey",         // it has unverified cluster keys
	} {
		s.killAtHSMCall(fresh, function, "recover", "--config", fresh.config(), s.placeholders["BACKUP"])
	}
	s.target = fresh
	s.followRunbook("all-hsms-lost", fresh)
	s.stdin = nil
	s.signInAgain("rescuer")
	s.awaitHealthy()
	o.recoveryTime = time.Since(o.began)
	return o
}
