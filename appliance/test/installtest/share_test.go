//go:build e2e

package installtest

import (
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	// useShare configures the share with the drop-in that 1.3.0 generated.
	useShare = `install -d -o cryptoserve -g cryptoserve -m 700 /mnt/backups
cat >>/etc/cryptoserve/config.yaml <<EOF
audit: {archive: share}
backup:
  targets:
  - {name: local, directory: /var/lib/cryptoserve/backups}
  - {name: share, directory: /mnt/backups}
EOF
mkdir -p /etc/systemd/system/cryptoserve.service.d; cd /etc/systemd/system/cryptoserve.service.d
cat >backup-mnt-backups.conf <<EOF
# Written by cryptoserve init or join.
[Unit]
After=remote-fs.target local-fs.target
[Service]
ReadWritePaths="-/mnt/backups"
EOF
printf '[Service]\nReadWritePaths=-/mnt/backups\n' >handwritten.conf
`
	// hangShare mounts a FUSE file system whose server never responds. Stopping the unit disconnects it.
	hangShare = `test -e /dev/fuse || mknod /dev/fuse c 10 229
systemd-run --unit hung-share sh -c 'exec 3<>/dev/fuse
mount -i -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0,allow_other hung /mnt/backups; exec sleep infinity'
timeout 60 sh -c 'until grep "^hung " /proc/mounts; do sleep 0.1; done'
`
)

// TestHungShare restarts three nodes under load while their backup share hangs, and logs how long status and the
// console take. The target is 5 s.
func TestHungShare(t *testing.T) {
	t.Parallel()
	c := &cluster{lab: newLab(t)}
	c.startHosts("10.78.9.")
	c.parallel(c.nodes, func(m *host) { m.run(noninteractive + manual(t, "From the repository")) })
	l, first := c.form(), c.nodes[0]
	restart := func(m *host) {
		m.run("systemctl restart cryptoserve")
		first.await("curl -fsS --max-time 10 --cacert /root/record.txt https://" + m.name + ":8443/health/ready")
		c.awaitHealthy()
	}
	for _, m := range c.nodes {
		m.mountShare()
		m.run(useShare)
		m.requireOutput(noninteractive+"apt-get install --yes --reinstall cryptoserve", "handwritten.conf names the share")
		m.run("rm /etc/systemd/system/cryptoserve.service.d/handwritten.conf; systemctl daemon-reload")
		m.requireOutput("systemctl show --property ProtectSystem,ReadWritePaths cryptoserve", "=strict", "=-/mnt\n")
		restart(m)
	}
	backUp := as("alice") + "cryptoserve backup create --target share"
	first.run(backUp)

	c.parallel(c.nodes, func(m *host) { m.run(hangShare) })
	l.logResponseTimes(first)
	l.underLoad("restarts while the share hangs", func() {
		for _, m := range c.nodes {
			restart(m)
		}
	})
	first.await(as("alice") + "cryptoserve status 2>&1 | grep 'is not responding\\|cannot be retrieved'")

	c.parallel(c.nodes, func(m *host) { m.run("systemctl stop hung-share") })
	restart(first) // with a disconnected share
	c.parallel(c.nodes, func(m *host) { m.run("umount --no-canonicalize --lazy /mnt/backups") })
	first.await(backUp)
	l.decryptAll()
}

var consoleLink = regexp.MustCompile(`href="(/console/[^"?#]*)"`)

// logResponseTimes measures the status command and each console page that links lead to.
func (l *load) logResponseTimes(m *host) {
	began := time.Now()
	m.run(as("alice") + "cryptoserve status || test $? = 4")
	l.t.Logf("status took %v", time.Since(began))

	browser := *l.http
	browser.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	browser.Jar, _ = cookiejar.New(nil) // never fails
	read := func(response *http.Response, err error) string {
		if err != nil {
			l.t.Fatal(err)
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode >= http.StatusInternalServerError {
			l.t.Errorf("%s: %s, %v", response.Request.URL, response.Status, err)
		}
		return string(text)
	}
	base := "https://" + m.name + ":8443"
	password := strings.TrimSpace(m.run("cat /root/alice.password"))
	login := url.Values{"username": {"alice"}, "password": {password}}
	read(browser.PostForm(base+"/console/sign-in", login)) //nolint:bodyclose // read closes it
	pages := []string{"/console/"}
	for i := 0; i < len(pages); i++ {
		began = time.Now()
		text := read(browser.Get(base + pages[i])) //nolint:bodyclose // read closes it
		if took := time.Since(began); took > time.Second {
			l.t.Logf("%s took %v", pages[i], took)
		}
		for _, link := range consoleLink.FindAllStringSubmatch(text, -1) {
			if !slices.Contains(pages, link[1]) {
				pages = append(pages, link[1])
			}
		}
	}
	l.t.Logf("of %d pages, all others took less than 1 s", len(pages))
	if !slices.Contains(pages, "/console/backups") {
		l.t.Errorf("the pages lack the backups: %v", pages)
	}
}
