//go:build e2e

package browsertest

import (
	"strings"
	"syscall"
	"testing"
)

func TestAdministrationProcedures(t *testing.T) {
	a := underDualControl(t)
	a.task("restart", a.restartNodes)
	a.task("switchover", a.switchOverAndBack)
	a.task("replace", a.replaceNode)
}

// restartNodes has one operator start, pause and close the page. The other resumes, on a node that has yet to restart.
func (a *administration) restartNodes() {
	b := a.owner
	b.openProcedure("Rolling restart")
	b.choose("Run checks")
	a.inspect(b, "restart-checks")
	b.press("Start restart")
	b.waitFor("the first restart", func() bool { return strings.Contains(b.path(), "current=") })
	b.press("Pause")
	b.awaitText("node-4\tdone")
	b.awaitText("Checks for")
	a.inspect(b, "restart-paused")
	b.url = ""
	b.open("about:blank")

	b = a.bob
	b.openProcedure("Rolling restart")
	a.inspect(b, "restart-resume")
	b.choose("Continue with the remaining nodes")
	b.requireText("node-1")
	b.press("Start restart")
	b.awaitText("Waiting: ")
	for _, theme := range []string{"dark", "light"} {
		b.setScreen(desk, theme)
		b.saveScreenshot("admin-restart-running-desk-" + theme + ".png")
	}
	b.awaitText("The rolling restart is complete.")
	a.inspect(b, "restart-complete")
	a.requireOneRestart(a.hosts...)
}

func (a *administration) requireOneRestart(hosts ...*host) {
	a.t.Helper()
	for _, h := range hosts {
		if got := h.restarts(); got != 1 {
			a.t.Errorf("%s restarted %d times, want 1", h.name, got)
		}
	}
}

func (a *administration) switchOverAndBack() {
	a.awaitHealthy(4)
	b := a.owner
	a.enter(b, a.hosts[0])
	b.openProcedure("Planned switchover")
	b.choose("Run checks")
	a.inspect(b, "switchover-checks")
	b.submit("Switch over")
	b.requireText("This node is now a standby")
	a.inspect(b, "switchover-moved")
	b.choose("Continue")
	b.url = a.hosts[3].url()
	b.reopenUntil(b.path(), "The switchover is complete.")
	b.requireText("node-4 becomes a voter\tdone")
	a.inspect(b, "switchover-complete")

	a.awaitHealthy(4)
	a.awaitEncryption()
	b.openProcedure("Planned switchover")
	b.choose("Run checks")
	b.submit("Switch over")
	b.requireText("The switchover is complete.")
	a.awaitHealthy(4)
}

func (a *administration) replaceNode() {
	a.stop(a.hosts[2], syscall.SIGKILL)
	a.awaitHealthy(3)
	b := a.owner
	a.enter(b, a.hosts[0])
	b.openProcedure("Replace a node")
	b.chooseInRow("node-3", "Replace")
	progress := b.path()
	a.inspect(b, "replace-checks")
	b.choose("Remove")
	b.submit("Remove")
	b.requireText("was removed from the cluster")
	b.choose("Invite node", "Invite node")
	h, _, fingerprint := a.requestJoin(a.submatch(`(csj1_[\w-]+)`, b.codeBlock("Join command")))
	b.choose("Continue")
	b.awaitText("requested by node-5")
	a.inspect(b, "replace-approve")

	a.bob.reopenUntil(progress, "requested by node-5")
	a.bob.choose("Review")
	a.bob.fillIn("fingerprint", fingerprint)
	a.bob.submit("Approve")
	a.bob.requireText("join request was approved")
	a.finishJoin(h)
	b.awaitText("node-3 has been replaced.")
	a.inspect(b, "replace-complete")
}
