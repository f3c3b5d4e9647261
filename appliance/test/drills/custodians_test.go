package drills

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// tokensGone brings a site back of which nothing is left but a backup and the papers of three custodians out of five. Before, they held their
// ceremony as its page says.
func tokensGone(s *site) *outcome {
	ceremony, safe := filepath.Join(s.dir, "ceremony"), filepath.Join(s.dir, "safe")
	s.addRescuer()
	s.types("cryptoserve cluster rotate-master-key --rotate-keys") // custodians get every master key
	paper := func(number int) string {
		text, err := os.ReadFile(filepath.Join(ceremony, fmt.Sprintf("share-%d.txt", number)))
		if err != nil {
			return "" // there is none yet
		}
		return string(text)
	}
	s.typing = func() string { return paper(4) }
	s.filled["DIR"] = ceremony
	node := s.machines[1]
	s.stop(node)
	s.follow("../ceremony", node)
	s.typing = nil
	s.whole()
	s.types(fmt.Sprintf("mkdir %[2]s && cp %[1]s/ca.pem %[2]s && cp %[1]s/backups/* %[2]s/b.csbackup", s.machines[0].dir, safe))

	o := &outcome{began: time.Now()}
	for _, m := range s.machines {
		s.cut(m)
	}
	o.saw = s.refusal()
	for _, m := range s.machines {
		if err := os.RemoveAll(m.dir); err != nil {
			s.t.Fatal(err)
		}
	}
	fresh := s.newMachine()
	s.prepare(fresh)
	s.types(fmt.Sprintf("mkdir %[2]s && cp %[1]s/ca.pem %[2]s", safe, s.machines[0].dir))
	s.filled["BACKUP"], s.filled["FILE"] = filepath.Join(safe, "b.csbackup"), fresh.config()
	s.typing = func() string { return paper(2) + paper(5) }
	if err := s.tries(commands(s.t, "tokens-gone")[0]); err == nil || !strings.Contains(s.said, "2 different shares were given and ceremony") {
		s.t.Fatalf("two of three shares: %v, %s", err, s.said)
	}
	s.typing = func() string { return paper(2) + paper(5) + paper(1) }
	s.must(os.RemoveAll(filepath.Join(fresh.dir, "token"))) // then it is made
	for _, seconds := range []string{"0.1", "1", "4"} {
		_ = s.tries("timeout -s 9 " + seconds + " " + commands(s.t, "tokens-gone")[0]) // whatever it has come to
	}
	s.at = fresh
	s.follow("tokens-gone", fresh)
	s.typing = nil
	s.signInAgain("rescuer")
	s.whole()
	o.back = time.Since(o.began)
	return o
}
