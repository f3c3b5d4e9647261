// Package service runs a command with the user, credentials and sandbox of the node's systemd service. It copies the
// settings of the installed unit and its drop-ins to a transient unit.
package service

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
)

const (
	unitName = "cryptoserve.service"
	// credentialsDir is where the service finds its credentials. A configuration file can name files in it.
	credentialsDir = "/run/credentials/" + unitName // #nosec G101 -- a directory
)

// specifiers expands the specifiers of systemd.unit(5) that are constant for a system service. systemd-run expands none.
var specifiers = strings.NewReplacer("%%", "%", "%d", credentialsDir, "%n", unitName, "%N", "cryptoserve",
	"%p", "cryptoserve", "%C", "/var/cache", "%E", "/etc", "%L", "/var/log", "%S", "/var/lib", "%t", "/run")

// supervision holds the prefixes of the settings that start, watch and restart the node. A command does not get them.
var supervision = []string{
	"ExecCondition", "ExecStart", "ExecReload", "ExecStop", "Type", "ExitType", "RemainAfterExit", "PIDFile", "BusName",
	"Sockets", "NotifyAccess", "Watchdog", "Restart", "StartLimit", "SuccessExitStatus", "FailureAction",
	"RuntimeMaxSec", "Standard", "TTY", "X-",
}

// Unit is the [Service] section of the node's unit.
type Unit struct {
	settings []string // KEY=VALUE, in the order in which systemd applies them
}

// Installed returns the node's unit. It returns nil if this process cannot or need not enter it: the caller is not root,
// the host lacks systemd, D-Bus or the unit, the unit runs as root, or systemd has already set this process up.
func Installed(ctx context.Context) *Unit {
	if os.Geteuid() != 0 || os.Getenv("CREDENTIALS_DIRECTORY") != "" ||
		os.Getenv("SYSTEMD_EXEC_PID") == strconv.Itoa(os.Getpid()) {
		return nil
	}
	for _, path := range []string{"/run/systemd/system", "/run/dbus/system_bus_socket"} {
		if _, err := os.Stat(path); err != nil {
			return nil
		}
	}
	text, err := exec.CommandContext(ctx, "systemctl", "cat", unitName).Output()
	if err != nil {
		return nil
	}
	u := parseUnit(string(text))
	if slices.Contains([]string{"", "root", "0"}, u.last("User")) {
		return nil
	}
	return u
}

// parseUnit reads a unit file that is followed by its drop-ins. See systemd.syntax(7).
func parseUnit(text string) *Unit {
	u := &Unit{}
	var section, continued string
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "#") || strings.HasPrefix(line, ";") {
			continue
		}
		if start, ok := strings.CutSuffix(line, `\`); ok {
			continued += start + " "
			continue
		}
		line, continued = continued+line, ""
		if strings.HasPrefix(line, "[") {
			section = line
		} else if key, value, ok := strings.Cut(line, "="); ok && section == "[Service]" {
			u.settings = append(u.settings, strings.TrimSpace(key)+"="+specifiers.Replace(strings.TrimSpace(value)))
		}
	}
	return u
}

// last returns the last value that is assigned to a key, or "".
func (u *Unit) last(key string) string {
	for _, setting := range slices.Backward(u.settings) {
		if value, ok := strings.CutPrefix(setting, key+"="); ok {
			return value
		}
	}
	return ""
}

// ConfigFile returns the path under which the service reads file, or "" if file is not the service's configuration.
func (u *Unit) ConfigFile(file string) string {
	_, rest, _ := strings.Cut(u.last("ExecStart"), " --config")
	own, _, _ := strings.Cut(strings.TrimLeft(rest, " ="), " ")
	a, errA := os.Stat(own)
	b, errB := os.Stat(file)
	if errA != nil || errB != nil || !os.SameFile(a, b) {
		return ""
	}
	return own
}

// Manages reports whether a configuration file and its data directory belong to the service. A node that root has
// created does not, because the service account cannot read its files.
func (u *Unit) Manages(file, dataDir string) bool {
	identity := datadir.Dir(dataDir).Path(datadir.IdentityFile)
	if exists, _ := host.Exists(identity); exists && host.OwnerOf(identity) == 0 {
		return false
	}
	return u.ConfigFile(file) != "" || filepath.Clean(dataDir) == filepath.Join("/var/lib", u.last("StateDirectory"))
}

// properties returns the settings of the transient unit with the given name.
func (u *Unit) properties(name string) []string {
	list := slices.DeleteFunc(slices.Clone(u.settings), func(setting string) bool {
		return slices.ContainsFunc(supervision, func(prefix string) bool { return strings.HasPrefix(setting, prefix) })
	})
	return append(list, "Type=exec",
		"RuntimeDirectoryPreserve=yes", // it holds the socket of a running node
		"BindReadOnlyPaths=-/run/credentials/"+name+":"+credentialsDir)
}
