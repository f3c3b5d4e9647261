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

// interruptLiveRestore interrupts the restore of a running cluster, and repeats it with the same session.
func (s *site) interruptLiveRestore(leads *host) {
	s.t.Helper()
	s.mustRun("cryptoserve backup create --output json")
	restore := fmt.Sprintf("cryptoserve backup restore %[1]s --confirm %[1]s --force --reason drill", field(s.t, s.output, "backup"))
	s.mustRun(fmt.Sprintf("cryptoserve user create newcomer --role viewer --password-file <(printf '%s')", password))
	s.encryptSamples("after the backup")
	// The restore first backs up the current state. Its writes to the Raft log begin when that backup is complete.
	for _, files := range []string{"backups/*", "backups/backup_*.csbackup"} {
		before := count(leads, files)
		s.killDuring(leads, restore, func() bool { return count(leads, files) > before })
	}
	s.mustRun(restore)
	s.awaitHealthy()
	s.requireUserStatus("newcomer", "disabled")
	s.until(func() bool {
		return s.tryRun("cryptoserve cluster digest") == nil && strings.Contains(s.output, "equal")
	})
}

// interruptRemoval kills the leader when a node removal starts, and again after it is committed but before the node has
// left.
func (s *site) interruptRemoval(leads, gone *host) {
	s.t.Helper()
	remove := "cryptoserve cluster remove --yes --reason drill " + gone.name
	for range 2 {
		s.killDuring(leads, remove, recorded(leads, `"action":"cluster.remove"`))
	}
	s.until(func() bool { return s.tryRun(remove) == nil || strings.Contains(s.output, "already removed") })
	s.kill(gone)
	s.awaitHealthy()
}

// killDuring runs an operator command against m as the leader, kills m when the command reaches a step or finishes, and
// restarts m.
func (s *site) killDuring(m *host, command string, there func() bool) {
	s.t.Helper()
	_ = s.tryRun("cryptoserve cluster transfer " + m.name) // which it refuses if it leads
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = s.tryRun("timeout 20 " + command) // whatever the operator is told, they look and type it again
	}()
	for waiting := true; waiting && !there(); {
		select {
		case <-ended:
			waiting = false
		case <-time.After(time.Millisecond):
		}
	}
	s.kill(m)
	<-ended
	s.launch(m, "serve", "--config", m.config())
	s.awaitReady(m)
	s.until(func() bool { return s.tryRun("cryptoserve cluster status") == nil })
}

// count returns the number of a host's files that match a pattern.
func count(m *host, pattern string) int {
	list, _ := filepath.Glob(filepath.Join(m.dir, pattern)) // the patterns are valid
	return len(list)
}

// recorded returns a function that reports whether the host has since written text to its audit log. Each call reads
// only new data.
func recorded(m *host, text string) func() bool {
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
