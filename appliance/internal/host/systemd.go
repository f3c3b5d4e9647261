package host

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"golang.org/x/sys/unix"
)

// Notifier reports the state of a Type=notify service to systemd. Without systemd it does nothing.
type Notifier struct{ log *slog.Logger }

// NewNotifier returns a Notifier that logs its failures.
func NewNotifier(log *slog.Logger) Notifier { return Notifier{log.With("part", "systemd")} }

// Ready reports that the service is ready, with a status text.
func (s Notifier) Ready(state string) { s.notify(daemon.SdNotifyReady + "\nSTATUS=" + state) }

// Status replaces the status text.
func (s Notifier) Status(state string) { s.notify("STATUS=" + state) }

// Reloading reports that the configuration is being reloaded. Ready must follow.
func (s Notifier) Reloading() {
	var at unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &at); err != nil {
		s.log.Warn("failed to read monotonic clock", "error", err)
	}
	s.notify(fmt.Sprintf("%s\nMONOTONIC_USEC=%d", daemon.SdNotifyReloading, at.Nano()/int64(time.Microsecond)))
}

// Stopping reports that the service is shutting down.
func (s Notifier) Stopping() { s.notify(daemon.SdNotifyStopping) }

func (s Notifier) notify(message string) {
	if _, err := daemon.SdNotify(false, message); err != nil {
		s.log.Warn("failed to notify systemd", "error", err)
	}
}

// startupExtension is the time by which each notification extends the systemd start timeout.
const startupExtension = time.Minute

// ExtendStartup keeps extending the systemd start timeout until the returned function is called. Some HSMs are slow to
// open.
func (s Notifier) ExtendStartup() (started func()) {
	ctx, stop := context.WithCancel(context.Background())
	go s.every(ctx, startupExtension/3,
		func() { s.notify(fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", startupExtension.Microseconds())) })
	return stop
}

// RunWatchdog pings the systemd watchdog until ctx is canceled. It calls the function alive before each ping, so the
// pings stop if that function hangs. It returns immediately if no watchdog is configured.
func (s Notifier) RunWatchdog(ctx context.Context, alive func()) {
	most, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		s.log.Warn("failed to enable systemd watchdog", "error", err)
	}
	if most == 0 {
		return
	}
	s.every(ctx, most/3, func() {
		alive()
		s.notify(daemon.SdNotifyWatchdog)
	})
}

func (s Notifier) every(ctx context.Context, interval time.Duration, do func()) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		do()
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// placeholder is the value of a missing credential before systemd 251; see tools/package/files/systemd-249.conf.
const placeholder = "\n"

// Credential returns the path of a systemd credential, or "" if it does not exist or is only a placeholder.
func Credential(name string) string {
	dir := os.Getenv("CREDENTIALS_DIRECTORY")
	if dir == "" {
		return ""
	}

	path := filepath.Join(dir, name)
	info, err := os.Stat(path)
	if err != nil {
		return ""
	}

	if info.Size() == int64(len(placeholder)) { // a real secret is not read here
		if value, err := os.ReadFile(path); err == nil && string(value) == placeholder {
			return ""
		}
	}
	return path
}

// isCredential reports whether path is a systemd credential, either of this process or of the service whose
// configuration is being checked.
func isCredential(path string) bool {
	return filepath.Dir(path) == os.Getenv("CREDENTIALS_DIRECTORY") ||
		strings.HasPrefix(filepath.Clean(path), "/run/credentials/")
}

// privateTmpSource matches the directory systemd-private-BOOTID-UNIT-RANDOM.
var privateTmpSource = regexp.MustCompile(`/systemd-private-[0-9a-f]+-cryptoserve`)

// InPrivateTmp reports whether a path is in one of the directories that PrivateTmp=yes gives the node's service
// and its commands. Other services do not count, because a CI runner may start temporary nodes on purpose.
func InPrivateTmp(path string) (private bool) {
	table, _ := os.ReadFile("/proc/self/mountinfo") // only Linux has it; see proc_pid_mountinfo(5)

	closest := ""
	for line := range strings.Lines(string(table)) {
		fields := strings.Fields(line)
		if len(fields) < 5 {
			continue
		}

		source, mountPoint := fields[3], fields[4]
		contains := strings.HasPrefix(filepath.Clean(path)+"/", mountPoint+"/")
		if contains && len(mountPoint) >= len(closest) {
			closest = mountPoint
			private = privateTmpSource.MatchString(source)
		}
	}
	return private
}
