package drills

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// lostToken gives a node a new token after its own was lost.
func lostToken(s *site) *outcome {
	o := &outcome{began: time.Now(), served: true}
	m := s.machines[1]
	s.cut(m)
	if err := os.RemoveAll(filepath.Join(m.dir, "token")); err != nil {
		s.t.Fatal(err)
	}
	s.seal("without the token")
	o.saw = s.sees("1 of 3|2 of 3")
	s.filled["NODE"] = m.name
	s.prepare(m)
	s.follow("lost-token", m)
	s.whole()
	o.back = time.Since(o.began)
	return o
}

// removedNode replaces the master key because somebody has kept the token of a node that was removed.
func removedNode(s *site) *outcome {
	kept := s.machines[2]
	s.filled["NODE"] = kept.name
	before := s.backup()
	s.types("cryptoserve cluster remove NODE --yes --reason 'it was sold'")
	s.cut(kept)
	o := &outcome{began: time.Now(), served: true}
	s.types("cryptoserve cluster master-key")
	if !strings.Contains(s.said, "may still have the master key") {
		s.t.Errorf("nobody would know:\n%s", s.said)
	}
	o.saw = "cluster master-key: a removed node may still have it"
	s.filled["CA"] = filepath.Join(s.dir, "both-ca.pem")
	s.follow("removed-node", s.at)
	s.types(fmt.Sprintf("cp CA %s/ca.pem", s.machines[0].dir))
	s.until(func() bool { // the versions are made behind the command
		return s.tries("cryptoserve cluster master-key --output json") == nil && !strings.Contains(s.said, `"key_versions": 0`)
	})
	s.seal("under the new master key")
	s.whole()
	o.back = time.Since(o.began)

	// Programs need the new CA alone.
	s.types(fmt.Sprintf("cryptoserve cluster ca > CA && cp CA %s/ca.pem", s.machines[0].dir))
	s.until(func() bool { return s.tries("cryptoserve status") == nil })
	s.whole()

	// A node that joins later gets the new keys too: in the end it has to open everything.
	s.types("cryptoserve cluster invite")
	fresh := s.newMachine()
	s.launch(fresh, "dev", "--dir", fresh.dir, "--listen", fresh.api, "--cluster", fresh.port, "--name", fresh.name, "--join", s.filled["CODE"])
	s.approve(fresh)
	s.ready(fresh)
	s.until(func() bool {
		return s.tries("cryptoserve cluster master-key") == nil && strings.Count(s.said, "3 of 3") == 2
	})

	// A power cut of the node that makes a master key does not end it.
	s.types("cryptoserve cluster rotate-master-key --wait 0")
	maker := s.at
	s.cut(maker)
	s.launch(maker, "serve", "--config", maker.config())
	s.ready(maker)
	s.until(func() bool {
		return s.tries("cryptoserve cluster master-key") == nil && strings.Contains(s.said, "\n3           active")
	})

	// With the token that was kept the backup from before opens, and the new one does not.
	after := s.backup()
	for file, opens := range map[string]bool{before: true, after: false} {
		thief := s.newMachine()
		s.prepare(thief)
		s.types(fmt.Sprintf("rm -r %[2]s/token && cp -r %[1]s/token* %[2]s", kept.dir, thief.dir))
		err := s.tries(fmt.Sprintf("cryptoserved restore --config %s %s", thief.config(), file))
		if opens != (err == nil) || !opens && !strings.Contains(s.said, "another master key") {
			s.t.Errorf("the kept token opens %s: %v\n%s", file, err, s.said)
		}
	}
	return o
}

// backup makes a backup and returns its file.
func (s *site) backup() string {
	s.t.Helper()
	s.types("cryptoserve backup create --output json")
	id := field(s.t, s.said, "backup")
	for _, m := range s.machines {
		if file := filepath.Join(m.dir, "backups", id+".csbackup"); exists(file) {
			return file
		}
	}
	s.t.Fatalf("there is no file of %s", id)
	return ""
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}
