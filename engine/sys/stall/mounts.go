package stall

import (
	"os"
	"path/filepath"
	"strings"
)

// mountsAbove identifies the mounts that lead to a path, without touching any of them. It follows no symbolic links,
// and returns "" on systems other than Linux.
func mountsAbove(path string) string {
	table, _ := os.ReadFile("/proc/self/mountinfo")
	return selectMounts(string(table), path)
}

// selectMounts reads a table in the format of proc_pid_mountinfo(5).
func selectMounts(table, path string) string {
	const id, device, mountPoint = 0, 2, 4
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
	var found []string
	for line := range strings.Lines(table) {
		fields := strings.Split(line, " ")
		if len(fields) <= mountPoint {
			continue
		}
		if below, err := filepath.Rel(unescape.Replace(fields[mountPoint]), path); err == nil && filepath.IsLocal(below) {
			found = append(found, fields[id], fields[device])
		}
	}
	return strings.Join(found, " ")
}
