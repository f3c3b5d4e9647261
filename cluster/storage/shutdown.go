package storage

import (
	"crypto/hmac"
	"encoding/binary"
	"os"

	"cryptoserve/cluster/rollback"
	"cryptoserve/engine/sys/atomicfile"
)

// shutdownFile marks a planned shutdown of the whole cluster. It holds an HMAC over the term and index (8 bytes each)
// of the last log entry at shutdown. The file never needs to be removed, because it stops matching the log as soon as
// another entry is appended.
const shutdownFile = "shutdown"

// shutdownMarker reads and writes shutdownFile.
type shutdownMarker struct {
	path string
	keys *Keys
}

func (m shutdownMarker) mac(end rollback.Position) []byte {
	return m.keys.computeMAC(shutdownFile, binary.BigEndian.AppendUint64(encodeUint64(end.Term), end.Index))
}

// MarkShutdown durably records that the cluster was shut down at the current end of the log. Raft must have stopped.
func (s *Store) MarkShutdown() error {
	end, err := s.LastPosition()
	if err != nil {
		return err
	}
	return atomicfile.Replace(s.shutdown.path, s.shutdown.mac(end))
}

// ShutDownAt reports whether the last shutdown recorded by MarkShutdown happened at log position end. It returns false
// if the marker file is missing or damaged.
func (s *Store) ShutDownAt(end rollback.Position) bool {
	mac, err := os.ReadFile(s.shutdown.path)
	return err == nil && hmac.Equal(mac, s.shutdown.mac(end))
}
