//go:build e2e

package installtest

import (
	"regexp"
	"strings"
)

// Files that a site keeps for a disaster.
const (
	credentialFile = "force-new.credential"
	hsmCopy        = "hsm.tar"
)

// keep stores a file off-site. The manual must tell the reader to keep it.
func (s *site) keep(name, content string) {
	s.t.Helper()
	listed := regexp.MustCompile(`^backup_\w+`).ReplaceAllString(name, "ID")
	listed = regexp.MustCompile(`\d+`).ReplaceAllString(listed, "N")
	if !strings.Contains(s.match(`(?s)## What to keep\n(.*?)\n#`, pageText(s.t, backups)), "`"+listed+"`") {
		s.t.Fatalf("%s does not say to keep %s", backups, listed)
	}
	s.offSite[name] = content
}

// bring copies an off-site file to a host and returns its path. Only root can read it there.
func (s *site) bring(m *host, name string) string {
	s.t.Helper()
	path := "/media/usb/" + name
	m.run("mkdir -p /media/usb")
	m.write("root", path, s.offSite[name])
	return path
}

func (s *site) keepHSMCopy(m *host) {
	m.run("mkdir -p /media/usb\n" + s.block(backups, hsmCopy))
	s.keep(hsmCopy, m.read("/media/usb/"+hsmCopy))
	m.run("rm /media/usb/" + hsmCopy)
}

func (s *site) unpackHSMCopy(m *host) {
	path := s.bring(m, hsmCopy)
	s.follow(m, "site-loss", hsmCopy)
	m.run("rm " + path)
}
