//go:build lifecycle && aging

package lifecycletest

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

const (
	// month is the step of the clocks, and how often the operator reads the status.
	month = 30 * day
	// lastMonth is the first one after twenty calendar years.
	lastMonth = 244
	agingSeed = 22
)

// aging is the state of a twenty-year run.
type aging struct {
	*world
	random *rand.Rand

	months    int    // since the first day
	rotations uint32 // of each key that rotates monthly
	holdings  []*holding

	applicationID string
	token         string // of the application; it never expires
	automation    string // the credential of a service user, which saves a slow login each month
}

// TestInvariant22TwentyYears checks that everything a client got on a cluster's first day works for twenty years, or
// until an expiry that the cluster has announced.
func TestInvariant22TwentyYears(t *testing.T) {
	seed := cmp.Or(*seedFlag, agingSeed)
	a := &aging{
		world:  newWorld(t, scenario{nodes: 3, clusterPort: true, reliableHSM: true}),
		random: rand.New(rand.NewPCG(uint64(seed), 0)),
	}
	defer func() {
		if t.Failed() {
			t.Logf("stopped in month %d\n%s\nreplay: make test-aging SEED=%d", a.months, a.logTails(), seed)
		}
	}()

	a.setUpFirstNode()
	a.growCluster()
	a.holdData()
	a.holdCredentials()
	a.holdCA()
	a.holdKMIP()
	a.holdEvidence()
	backupFile := a.keepBackup()
	a.checkHoldings(a.members...)

	incidents := a.planIncidents()
	for year := 1; year <= 20; year++ {
		for a.months < year*lastMonth/20 {
			a.passMonth()
			if incident := incidents[a.months]; incident != nil {
				incident()
				a.checkHoldings(a.members...)
			}
		}

		a.rotateMasterKey()
		a.trustCA(a.anyNode())
		a.checkHoldings(a.anyNode())
	}

	// A key cache could hide a lost key.
	a.halt(syscall.SIGKILL, a.members...)
	a.startAll()
	a.checkHoldings(a.members...)
	a.checkDigests()
	a.checkBackup(backupFile)
}

// planIncidents returns the incidents by month. The wrong clocks come while the first KMIP pins are in use. No shutdown
// covers an expiry or its notice period, because a cluster that is off cannot announce anything.
func (a *aging) planIncidents() map[int]func() {
	between := func(first, last int) int { return first + a.random.IntN(last-first+1) }
	incidents := map[int]func(){
		between(62, 90):   func() { a.shutDownFor(14) },
		between(184, 225): func() { a.shutDownFor(between(3, 9)) },
	}

	early := a.random.Perm(55)
	incidents[1+early[0]] = func() { a.startIn(2010, a.members...) }
	incidents[1+early[1]] = func() { a.startIn(2060, a.members...) }
	incidents[1+early[2]] = func() { a.startIn(2010, a.anyNode()) }
	incidents[1+early[3]] = func() { a.startIn(2060, a.anyNode()) }
	return incidents
}

func (a *aging) anyNode() *node { return a.members[a.random.IntN(len(a.members))] }

// elapsed returns the offset of a correct clock from the host's.
func (a *aging) elapsed() time.Duration { return time.Duration(a.months) * month }

func (a *aging) today() time.Time { return time.Now().Add(a.elapsed()) }

func (a *aging) logf(format string, args ...any) {
	a.t.Helper()
	a.t.Logf("month %d: %s", a.months, fmt.Sprintf(format, args...))
}

func (a *aging) errorf(format string, args ...any) {
	a.t.Helper()
	a.t.Errorf("month %d: VIOLATION: %s", a.months, fmt.Sprintf(format, args...))
}

func (a *aging) setClocks(offset time.Duration, nodes ...*node) {
	for _, n := range nodes {
		a.setClock(n, offset)
	}
	a.sessions[operatorTenant] = a.automation // a login session would have expired
}

// passMonth advances the clocks of the running cluster.
func (a *aging) passMonth() {
	a.checkAnnouncements(month)
	a.months++
	a.setClocks(a.elapsed(), a.members...)
	a.resume()
}

// resume does a month's work after the clocks have advanced.
func (a *aging) resume() {
	if *trace {
		a.logf("begins")
	}
	a.entry = a.random.IntN(len(a.members))

	// The seam does not advance the uptime, so the nodes cannot tell a month of service from a clock jump.
	for _, n := range a.members {
		a.eventually("confirm the clock of "+n.name, func() error {
			return a.withSession(n, operatorTenant, func(c *client.Client) error {
				return retryConflict(c.ConfirmClock(a.ctx))
			})
		})
	}

	a.rotateKeys()
	a.replaceExpired()
}

// shutDownFor leaves the cluster off. It must then serve without the operator's help.
func (a *aging) shutDownFor(months int) {
	a.logf("shut down for %d months", months)
	a.checkAnnouncements(time.Duration(months) * month)
	a.halt(syscall.SIGTERM, a.members...)

	a.months += months
	a.setClocks(a.elapsed(), a.members...)
	a.startAll()
	a.checkHoldings(a.members...)
	a.resume()
}

// startIn restarts nodes with a wrong clock, lets their periodic tasks run, and restarts them with the correct one.
func (a *aging) startIn(year int, nodes ...*node) {
	a.logf("start %d of %d nodes in %d", len(nodes), len(a.members), year)
	a.halt(syscall.SIGTERM, nodes...)
	a.setClocks(time.Until(time.Date(year, time.January, 1, 0, 0, 0, 0, time.UTC)), nodes...)
	for _, n := range nodes {
		a.start(n)
	}

	if len(nodes) == len(a.members) { // a single node is rejected by its peers
		for _, n := range nodes {
			a.awaitLine(n.server, "ready")
			a.trustCA(n)
		}
		a.startAll()
		for _, n := range nodes {
			// The first handshake waits until the node has decided whether to replace the certificate.
			a.eventually("connect to the KMIP port", func() error { return errOf(a.kmipServerCertificate(n)) })
		}
	}
	a.awaitRound()

	a.halt(syscall.SIGTERM, nodes...)
	a.setClocks(a.elapsed(), nodes...)
	a.startAll()
	a.awaitRound()
	a.checkSchedule()
}

// trustCA adds a node's CA certificate to the operator's trust store, as the runbook for expired certificates does.
func (a *aging) trustCA(n *node) {
	p := a.launch(n, "", "cluster", "ca", "--config", n.config)
	a.succeed(p)
	if !a.roots.AppendCertsFromPEM([]byte(p.Output.String())) {
		a.t.Fatalf("got %q, want a CA certificate", p.tail())
	}
}

// rotateKeys rotates the named keys, and waits for the scheduled rotation of the context.
func (a *aging) rotateKeys() {
	for _, key := range monthlyKeys {
		request := wire.RotateRequest{Force: key.Name == "mac"} // its client names no version, but only verifies
		a.operator("rotate "+key.Name, func(c *client.Client) error { return errOf(c.RotateKeyWith(a.ctx, key.Name, request)) })
	}
	a.eventually("rotate the transit key", func() error {
		return errOf(a.vaultAs(a.entryNode(), a.token, "transit/keys/"+transitKey+"/rotate", map[string]any{}))
	})

	a.rotations++
	a.checkSchedule()
}

// checkSchedule verifies that the context has rotated exactly once for each month of service.
func (a *aging) checkSchedule() {
	var rotations uint32
	a.operator("the context rotates on schedule", func(c *client.Client) error {
		versions, err := c.ContextVersions(a.ctx, scheduledContext)
		if err != nil {
			return err
		}

		rotations = uint32(len(versions)) - 1
		if rotations < a.rotations {
			return pending("%d of %d rotations", rotations, a.rotations)
		}
		return nil
	})

	if rotations > a.rotations {
		a.errorf("the context has rotated %d times, want %d", rotations, a.rotations)
		a.rotations = rotations
	}
}

func (a *aging) rotateMasterKey() {
	clear(a.sessions) // a service user would need an approval, so log in with the first day's password
	r := a.newRotation(clusterWide, false)
	a.beginRotation(r)
	a.finishRotation(r)
	a.logf("master key generation %d is active", r.after+1)
}

// reports returns a check that the status has a finding with the given text and one of the codes.
func (a *aging) reports(n *node, text string, codes ...string) func() error {
	matches := func(r wire.Reason) bool { return slices.Contains(codes, r.Code) && strings.Contains(r.Detail, text) }
	return func() error {
		return a.withSession(n, operatorTenant, func(c *client.Client) error {
			overview, err := c.Overview(a.ctx)
			if err != nil {
				return err
			}

			findings := overview.Reasons
			if overview.Health != nil {
				findings = append(findings, overview.Health.Findings...)
			}
			if !slices.ContainsFunc(findings, matches) {
				return pending("%s does not report %s with %q: %v", n.name, codes, text, findings)
			}
			return nil
		})
	}
}
