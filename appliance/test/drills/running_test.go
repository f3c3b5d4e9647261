package drills

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// sessionEnded is what an operator is told after a restore, which ends all sessions.
const sessionEnded = "HTTP 401"

// goBackCutOff puts a running cluster back to the state of a backup.
func (s *site) goBackCutOff(leads *machine) {
	s.t.Helper()
	s.types("cryptoserve backup create --output json")
	restore := fmt.Sprintf("cryptoserve backup restore %[1]s --confirm %[1]s --force --reason drill", field(s.t, s.said, "backup"))
	s.types(fmt.Sprintf("cryptoserve user create newcomer --role viewer --password-file <(printf '%s')", password))
	s.seal("after the backup")
	// First it saves what is there, then it writes the state of the backup, as a snapshot.
	for _, step := range []string{"backups", filepath.Join("raft", "snapshots")} {
		before := count(leads, step)
		s.cutDuring(leads, restore, func() bool { return count(leads, step) > before })
	}
	if !strings.Contains(s.said, sessionEnded) { // else it took place
		s.types(restore)
	}
	s.signInAgain("rescuer")
	s.whole()
	s.types("cryptoserve user list")
	if strings.Contains(s.said, "newcomer") {
		s.t.Errorf("the restore did not take place:\n%s", s.said)
	}
}

// removeCutOff removes a node for good. The one that leads loses its power when the removal begins, and when it is decided and the node
// still has to part.
func (s *site) removeCutOff(leads, gone *machine) {
	s.t.Helper()
	remove := "cryptoserve cluster remove --yes --reason drill " + gone.name
	for range 2 {
		s.cutDuring(leads, remove, recorded(leads, `"action":"cluster.remove"`))
	}
	s.until(func() bool { return s.tries(remove) == nil || strings.Contains(s.said, "removed already") })
	s.cut(gone)
	s.whole()
}

// cutDuring types a command of the operator at a machine, which leads, cuts its power when the command has come to a step, or has ended, and
// starts it again.
func (s *site) cutDuring(m *machine, command string, there func() bool) {
	s.t.Helper()
	_ = s.once("cryptoserve cluster transfer " + m.name) // which it refuses if it leads
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = s.once("timeout 20 " + command) // whatever the operator is told, they look and type it again
	}()
	for waiting := true; waiting && !there(); {
		select {
		case <-ended:
			waiting = false
		case <-time.After(time.Millisecond):
		}
	}
	s.cut(m)
	<-ended
	s.launch(m, "serve", "--config", m.config())
	s.ready(m)
	s.until(func() bool {
		return s.tries("cryptoserve cluster status") == nil || strings.Contains(s.said, sessionEnded)
	})
}

// count returns how many files a folder of a machine has.
func count(m *machine, folder string) int {
	list, _ := os.ReadDir(filepath.Join(m.dir, folder)) // it may not be there yet
	return len(list)
}

// recorded returns how to ask whether a machine has written a text to its audit log since. Whoever asks all the time reads what is new.
func recorded(m *machine, text string) func() bool {
	written := func(from int) []byte {
		list, _ := filepath.Glob(filepath.Join(m.dir, "audit", "*.log"))
		if len(list) == 0 {
			return nil
		}
		f, err := os.Open(list[0])
		if err != nil {
			return nil
		}
		defer f.Close()
		log, _ := bufio.NewReader(io.NewSectionReader(f, int64(from), 4<<20)).ReadBytes(0) // the rest of a segment is zeros
		return log
	}
	end := bytes.LastIndexByte(written(0), '\n') + 1
	return func() bool { return bytes.Contains(written(end), []byte(text)) }
}
