// Package dropin writes and checks the systemd drop-ins that let the service write to a share.
//
// systemd accesses every path in ReadWritePaths= before it starts the service, so a share that hangs or is disconnected
// must not be named there. The parent of its mount point can be: systemd leaves the mounts below it untouched, and
// mounts that appear later are writable too. Nothing in this package accesses a share.
package dropin

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"cryptoserve/engine/sys/atomicfile"
)

// Dir holds the drop-ins of the package's service.
const Dir = "/etc/systemd/system/cryptoserve.service.d"

// maxLinks is the number of symbolic links that Linux follows in one path.
const maxLinks = 40

var (
	// shareType matches the file systems that another host or process serves. A bind mount (none) may lead to one.
	shareType = regexp.MustCompile(
		`^(nfs4?|cifs|smb3|fuse(\..*)?|ceph|glusterfs|9p|virtiofs|lustre|gpfs|afs|davfs|autofs|none)$`)
	// unsuitable matches the paths that must stay read-only, or that a unit file cannot hold.
	unsuitable = regexp.MustCompile(`^/(opt|run|var|var/(cache|lib|local|log|opt|spool))?$|` +
		`^/(bin|boot|dev|efi|etc|home|lib|lib64|proc|root|sbin|sys|tmp|usr|var/tmp)(/|$)|["\\[:cntrl:]]`)
	// mountArea matches the paths that may be mount points even if no table lists them.
	mountArea = regexp.MustCompile(`^/(mnt|media)/`)
	// former matches a drop-in as release 1.3.0 wrote it.
	former = regexp.MustCompile(`^# Written by cryptoserve init or join\.\n` +
		`\[Unit]\nAfter=remote-fs\.target local-fs\.target\n` +
		`\[Service]\nReadWritePaths="-(/[^"\n]*)"\n$`)
	pathSetting = regexp.MustCompile(`(?m)^\s*\w+(?:Paths|Directories|MountsFor)\s*=(.*)$`)
	pathWord    = regexp.MustCompile(`"[^"]*"|\S+`)
)

// Shares lists the mount points of shares.
type Shares []string

// HostShares returns the shares that are mounted or listed in /etc/fstab.
func HostShares() Shares {
	fstab, _ := os.ReadFile("/etc/fstab") // a host may have none
	mounts, _ := os.ReadFile("/proc/self/mounts")
	return ParseShares(string(fstab) + "\n" + string(mounts))
}

// ParseShares reads a table in the format of fstab(5).
func ParseShares(table string) (s Shares) {
	for line := range strings.Lines(table) {
		f := strings.Fields(line)
		if len(f) > 3 && f[0][0] != '#' && (shareType.MatchString(f[2]) || strings.Contains(f[3], "_netdev")) {
			s = append(s, filepath.Clean(strings.ReplaceAll(f[1], `\040`, " ")))
		}
	}
	return s
}

// Locate returns the mount point of the share that holds an absolute path. If there is none, it returns the path
// without its symbolic links, and false.
func (s Shares) Locate(path string) (place string, shared bool) {
	place, rest := "/", strings.Split(path, "/")
	for links := 0; len(rest) > 0 && links <= maxLinks; {
		place, rest = filepath.Join(place, rest[0]), rest[1:]
		if place != "/" && slices.Contains(s, place) {
			return place, true
		}
		if target, err := os.Readlink(place); err == nil {
			links++
			if place, rest = filepath.Dir(place), append(strings.Split(target, "/"), rest...); filepath.IsAbs(target) {
				place = "/"
			}
		}
	}
	return place, false
}

// Content returns the drop-in that makes dir writable. It names the parent of a mount point, unless that must stay
// read-only. Otherwise it names dir, and Blockers reports it if it is on a share.
func (s Shares) Content(dir string) string {
	place, shared := s.Locate(dir)
	writable := filepath.Dir(place)
	if !shared && !mountArea.MatchString(place) || unsuitable.MatchString(writable) {
		writable = dir
	}
	return "# Written by cryptoserve for the backup directory " + dir + ".\n[Service]\n" +
		`ReadWritePaths="-` + strings.ReplaceAll(writable, "%", "%%") + "\"\n"
}

// eachFile calls visit with each drop-in in dir that is readable.
func eachFile(dir string, visit func(file, text string)) {
	files, _ := filepath.Glob(filepath.Join(dir, "*.conf")) // the pattern is valid
	for _, file := range files {
		if text, err := os.ReadFile(file); err == nil { // #nosec G304 -- a drop-in
			visit(file, string(text))
		}
	}
}

// Migrate rewrites the unedited drop-ins of release 1.3.0 in dir.
func (s Shares) Migrate(dir string) (failed error) {
	eachFile(dir, func(file, text string) {
		if found := former.FindStringSubmatch(text); found != nil {
			err := atomicfile.Replace(file, []byte(s.Content(strings.ReplaceAll(found[1], "%%", "%"))))
			// #nosec G302 -- systemd warns about a private unit file
			failed = errors.Join(failed, cmp.Or(err, os.Chmod(file, 0o644)))
		}
	})
	return failed
}

// Blocker is a drop-in that keeps the service from starting while a share is unavailable.
type Blocker struct{ File, Share string }

// String states the problem and the fix.
func (b Blocker) String() string {
	fix := "name " + filepath.Dir(b.Share) + " in ReadWritePaths= instead"
	if unsuitable.MatchString(filepath.Dir(b.Share)) {
		fix = "mount the share below /mnt and name /mnt in ReadWritePaths= instead"
	}
	return fmt.Sprintf("%s names the share %s, so the service cannot start while that is unavailable; %s, remove "+
		"After=remote-fs.target, and run 'systemctl daemon-reload'", b.File, b.Share, fix)
}

// Blockers returns the drop-ins in dir that name a path on a share.
func (s Shares) Blockers(dir string) (list []Blocker) {
	eachFile(dir, func(file, text string) {
		for _, setting := range pathSetting.FindAllStringSubmatch(strings.ReplaceAll(text, "\\\n", " "), -1) {
			for _, word := range pathWord.FindAllString(setting[1], -1) {
				path, _, _ := strings.Cut(strings.TrimLeft(strings.Trim(word, `"`), "-+"), ":")
				if share, shared := s.Locate(strings.ReplaceAll(path, "%%", "%")); shared {
					list = append(list, Blocker{file, share})
				}
			}
		}
	})
	return slices.Compact(list)
}
