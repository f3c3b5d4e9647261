//go:build e2e

package vmtest

import (
	"encoding/json"
	"fmt"
	"net"
	"path/filepath"
	"time"
)

// QEMU's monitor and its guest agent both speak the QEMU Machine Protocol.
const (
	monitorSocket = "monitor.sock"
	agentSocket   = "agent.sock"
)

type object = map[string]any

// qmp sends requests over a new connection, and returns the result of the last one.
func (m *machine) qmp(socket string, requests ...object) (result json.RawMessage) {
	conn, err := net.Dial("unix", filepath.Join(m.dir, socket))
	m.check(err)
	defer conn.Close()

	m.check(conn.SetDeadline(time.Now().Add(patience)))
	responses := json.NewDecoder(conn)

	for _, request := range requests {
		m.check(json.NewEncoder(conn).Encode(request))

		// The greeting and events have neither field.
		var response struct{ Return, Error json.RawMessage }
		for response.Return == nil && response.Error == nil {
			m.check(responses.Decode(&response))
		}

		if response.Error != nil {
			m.check(fmt.Errorf("%s: %s", request["execute"], response.Error))
		}
		result = response.Return
	}
	return result
}

func (m *machine) monitor(command string, arguments object) json.RawMessage {
	return m.qmp(monitorSocket, object{"execute": "qmp_capabilities"}, object{"execute": command, "arguments": arguments})
}

func (m *machine) agent(command string) json.RawMessage {
	return m.qmp(agentSocket, object{"execute": command})
}
