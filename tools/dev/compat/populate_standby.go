package compat

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"

	"cryptoserve/appliance/test/programs"
	"cryptoserve/softhsm"
)

const (
	joinsPath           = "/api/v1/cluster/joins"
	joinInvitationsPath = "/api/v1/cluster/invitations"
)

const standbySettings = `version: 1
data_dir: %[1]s/data
listen: %[2]s
cluster:
  listen: %[3]s
  name: standby
hsm: {softhsm_dir: "%[1]s/token", pin_file: "%[1]s/token.pin", so_pin_file: "%[1]s/token.so-pin"}
audit: {segment_bytes: 4194304, keep: 0s, searchable: 0s}
backup: {targets: [{name: local, directory: "%[4]s"}]}
vault: {enabled: true}
log: {level: error}
`

// withStandby adds a standby, runs step while the standby is healthy, and stops the standby.
func (m *populator) withStandby(step func()) {
	config := m.prepareStandby()
	code := stringAt(m.do("owner", http.MethodPost, joinInvitationsPath, object{}), "code")
	if m.err != nil {
		return
	}
	cmd := exec.CommandContext(m.ctx, m.Daemon, "join", "--standby", "--config", config, code) // #nosec G204 -- the released daemon
	cmd.Stderr = os.Stderr
	join, err := programs.Start(cmd)
	if m.check(err); err != nil {
		return
	}
	m.approveJoin()
	if m.err != nil {
		_ = join.Stop(syscall.SIGKILL) // Wait reports the result
	}
	if m.check(join.Wait()); m.err != nil {
		return
	}
	standby, err := m.start(m.ctx, "serve", "--config", config)
	if m.check(err); err != nil {
		return
	}
	m.await("a healthy standby", func() bool {
		return slices.ContainsFunc(objectsAt(m.do("owner", http.MethodGet, "/api/v1/cluster", nil), "members"), func(member object) bool {
			now, _ := member["now"].(object)
			return member["standby"] == true && now["healthy"] == true
		})
	})
	step()
	m.check(standby.stop())
	m.recordOnly("standby", "owner", "/api/v1/cluster", object{"members": []object{{"name": "standby", "status": "active", "standby": true}}})
}

// approveJoin waits for a join request, and approves it.
func (m *populator) approveJoin() {
	m.await("the join request", func() bool {
		joins := objectsAt(m.do("owner", http.MethodGet, joinsPath, nil), "joins")
		waiting := slices.IndexFunc(joins, func(j object) bool { return j["state"] == "waiting" })
		if waiting < 0 {
			return false
		}

		j := joins[waiting]
		m.do("owner", http.MethodPost, joinsPath+"/"+stringAt(j, "id")+"/approve", pick(j, "fingerprint"))
		return true
	})
}

// prepareStandby creates the standby's SoftHSM2 token and returns the path of its configuration file.
func (m *populator) prepareStandby() string {
	dir, pin, soPIN := filepath.Join(m.dir, standbyDir), rand.Text(), rand.Text()
	m.check(os.Mkdir(dir, 0o700))
	for name, text := range map[string]string{
		"token.pin": pin, "token.so-pin": soPIN,
		configFile: fmt.Sprintf(standbySettings, dir, m.manifest.at.standbyAPI, m.manifest.at.standbyCluster, filepath.Join(m.dir, backupDir)),
	} {
		m.check(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	store, err := softhsm.Create(filepath.Join(dir, "token"))
	if m.check(err); err == nil {
		c := exec.CommandContext(m.ctx, "softhsm2-util", "--init-token", "--free", "--label", "cryptoserve", "--pin", pin, "--so-pin", soPIN) // #nosec G204 -- random PINs
		c.Env = append(os.Environ(), store.Env()...)
		m.check(c.Run())
	}
	return filepath.Join(dir, configFile)
}
