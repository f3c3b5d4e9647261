package storage

import (
	"crypto/hmac"
	"encoding/binary"
	"os"

	"cryptoserve/cluster/rollback"
	"cryptoserve/engine/sys/atomicfile"
)

// shutdownFile marks a planned shutdown of the whole cluster. It holds HMAC(term(8) || index(8)) of the last log entry
// at that time. The file is never removed, because it stops matching the log as soon as another entry is appended.
const shutdownFile = "shutdown"

// shutdownMarker reads and writes shutdownFile.
type shutdownMarker struct {
	path string
	keys *Keys
}

func (m shutdownMarker) mac(end rollback.Position) []byte {
	return m.keys.computeMAC(shutdownFile, binary.BigEndian.AppendUint64(encodeUint64(end.Term), end.Index))
}

// MarkShutdown durably records that the log ends at a cluster shutdown. Raft must have stopped.
func (s *Store) MarkShutdown() error {
	end, err := s.LastPosition()
	if err != nil {
		return err
	}
	return atomicfile.Replace(s.shutdown.path, s.shutdown.mac(end))
}

// ShutDownAt reports whether MarkShutdown was last called with the log ending at end. A missing or damaged marker
// proves nothing and yields false.
func (s *Store) ShutDownAt(end rollback.Position) bool {
	mac, err := os.ReadFile(s.shutdown.path)
	return err == nil && hmac.Equal(mac, s.shutdown.mac(end))
}
