package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/userfile"
)

// tile is one headline value on the dashboard.
type tile struct {
	Name, Value, Detail string
	Level               string // good, warn, bad or quiet
	URL                 string // page with details; may be empty
}

// unknown marks a tile whose value could not be determined.
func (t tile) unknown(reason string) tile { return t.with("quiet", "Unknown", reason) }

func (t tile) with(level, value, detail string) tile {
	t.Level, t.Value, t.Detail = level, value, detail
	return t
}

const noClusterStatus = "Cluster status is unavailable"

func hasFinding(findings []wire.Reason, code string) bool {
	return slices.ContainsFunc(findings, func(r wire.Reason) bool { return r.Code == code })
}

// nodeTile shows the state of the responding node, for users who may not read the cluster status.
func nodeTile(o *wire.Overview) tile {
	state := cmp.Or(o.State, "unknown")
	return tile{Name: "Node status"}.with(stateCell(state).State, strings.TrimSuffix(sentence(state), "."), "The node that serves this page")
}

// healthTile summarizes the health of all cluster members. Here and in the other tile functions, c is nil if the
// cluster status could not be read.
func healthTile(o *wire.Overview, c *wire.Cluster) tile {
	t := tile{Name: "Cluster health", URL: pageURL("nodes")}
	if c == nil || c.Voters == 0 {
		return t.unknown(noClusterStatus)
	}
	members, healthy := slices.DeleteFunc(activeMembers(c), func(m *wire.ClusterMember) bool { return m.Standby }), 0
	runningVoters := 0
	for _, m := range members {
		if m.Now.Healthy {
			healthy++
		}
		if m.Now.Reachable && m.Now.Voter {
			runningVoters++
		}
	}
	total := len(members)
	detail := fmt.Sprintf("%d of %s healthy", healthy, plural(total, "node"))
	switch {
	case c.Healthy < c.Majority && runningVoters >= c.Majority:
		return t.with("bad", "Failing", detail)
	case c.Healthy < c.Majority:
		return t.with("bad", "No quorum", detail)
	case healthy < total:
		return t.with("warn", "Degraded", detail)
	case o.State != "operational":
		return t.with("warn", "Degraded", "This node is "+o.State)
	case o.Health != nil && o.Health.Status == wire.HealthProblems:
		return t.with("warn", "Needs attention", "See the warnings below")
	case o.Health != nil && o.Health.Status == wire.HealthUnknown:
		return t.unknown("Not every node reported its findings")
	default:
		return t.with("good", "Healthy", detail)
	}
}

// toleranceTile shows how many more voters can fail before the cluster loses quorum.
func toleranceTile(c *wire.Cluster) tile {
	t := tile{Name: "Failure tolerance", URL: pageURL("nodes")}
	if c == nil || c.Voters == 0 {
		return t.unknown(noClusterStatus)
	}
	value, detail := plural(max(c.CanFail, 0), "node"), fmt.Sprintf("Quorum is %d of %s", c.Majority, plural(c.Voters, "voter"))
	switch {
	case c.CanFail < 0:
		return t.with("bad", value, detail)
	case toleranceReduced(c):
		return t.with("warn", value, detail)
	case c.Voters == 1:
		return t.with("quiet", value, "Single-node cluster")
	case c.CanFail == 0:
		return t.with("warn", value, detail)
	default:
		return t.with("good", value, detail)
	}
}

func toleranceReduced(c *wire.Cluster) bool {
	return c.Health != nil && hasFinding(c.Health.Findings, "failure-tolerance-reduced")
}

// hsmTile reports the HSMs as available only if every member has confirmed that its HSM responds.
func hsmTile(o *wire.Overview, c *wire.Cluster) tile {
	t := tile{Name: "HSM status", URL: pageURL("tokens")}
	var total, up, down int
	if c != nil {
		for _, m := range activeMembers(c) {
			total++
			switch {
			case m.Token == nil:
			case m.Token.Answers:
				up++
			default:
				down++
			}
		}
	}
	detail := fmt.Sprintf("Responding on %d of %s", up, plural(total, "node"))
	switch {
	case down > 0:
		return t.with("bad", "Unavailable", fmt.Sprintf("Not responding on %d of %s", down, plural(total, "node")))
	case hasFinding(o.Reasons, "hsm-unavailable"):
		return t.with("bad", "Unavailable", "Not responding on this node")
	case up == 0:
		return t.unknown("No node reported its HSM status")
	case up < total:
		return t.with("warn", fmt.Sprintf("%d of %d", up, total), detail+"; no report from the rest")
	default:
		return t.with("good", "Available", detail)
	}
}

// backupTile shows the age of the newest restorable backup. b is nil if the backups could not be listed.
func backupTile(b *wire.Backups, now time.Time) tile {
	t := tile{Name: "Last backup", URL: pageURL("backups")}
	if b == nil {
		return t.unknown("Backups could not be listed")
	}
	var newest *wire.Backup
	var created time.Time
	for i := range b.Backups {
		backup := &b.Backups[i]
		stamp := backup.StoredAt
		if backup.Manifest != nil { // copying a file can change StoredAt
			stamp = backup.Manifest.CreatedAt
		}
		if at, err := time.Parse(time.RFC3339, stamp); err == nil && backup.Problem == "" && at.After(created) {
			newest, created = backup, at
		}
	}
	unreadable := slices.ContainsFunc(b.Targets, func(t wire.BackupTarget) bool { return t.Problem != "" })
	if newest == nil {
		if unreadable {
			return t.unknown("A backup target is unreadable")
		}
		return t.with("warn", "None", "No restorable backup found")
	}
	age := userfile.RoundedDuration(now.Sub(created)) + " ago"
	switch {
	case created.After(now.Add(time.Minute)):
		return t.unknown("The newest backup is dated in the future")
	case newest.RehearsalFailed != "":
		return t.with("bad", age, "The restore rehearsal of this backup failed")
	case b.Problem != "":
		return t.with("warn", age, "Backups need attention")
	case unreadable:
		return t.with("warn", age, "A backup target is unreadable")
	case b.Schedule == nil || b.Schedule.EveryMinutes == 0:
		return t.with("quiet", age, "No backup schedule")
	default:
		return t.with("good", age, "Scheduled "+formatInterval(b.Schedule.EveryMinutes))
	}
}

// expiryMatters reports whether a certificate counts for the dashboard's "Next certificate expiry" tile. A previous
// cluster CA certificate never counts, because it is expected to expire. Peer certificates are short-lived and renewed
// halfway through their lifetime. They count only in the last quarter of their lifetime, when renewal is overdue.
func expiryMatters(cert *wire.NodeCertificate, expiry, now time.Time) bool {
	if cert.Use == "cluster" {
		issued, err := time.Parse(time.RFC3339, cert.NotBefore)
		return err != nil || expiry.Sub(now) < expiry.Sub(issued)/4
	}
	return cert.Use != "former-cluster-ca"
}

// certificateTile shows the earliest expiry among the certificates that the nodes reported.
func certificateTile(o *wire.Overview, c *wire.Cluster, now time.Time) tile {
	t := tile{Name: "Next certificate expiry", URL: pageURL("certificates")}
	if c == nil {
		return t.unknown(noClusterStatus)
	}
	var use string
	var expiry time.Time
	reported := map[string]bool{}
	for _, cert := range c.Certificates {
		reported[cert.Node] = true
		at, err := time.Parse(time.RFC3339, cert.NotAfter)
		if err == nil && expiryMatters(&cert, at, now) && (expiry.IsZero() || at.Before(expiry)) {
			use, expiry = cert.Use, at
		}
	}
	if expiry.IsZero() {
		return t.unknown("No node reported its certificates")
	}
	value := "in " + userfile.RoundedDuration(expiry.Sub(now))
	detail := certificateTypes[use] + ", " + timeCell(expiry.Format(time.RFC3339)).Text
	switch total := len(activeMembers(c)); {
	case !expiry.After(now):
		return t.with("bad", "Expired", detail)
	case hasFinding(allFindings(o), "certificate-ends"), use == "cluster", caExpiresSoon(use, expiry, now):
		return t.with("warn", value, detail)
	case len(reported) < total:
		return t.with("quiet", value, fmt.Sprintf("%s; only %d of %d nodes reported", detail, len(reported), total))
	default:
		return t.with("good", value, detail)
	}
}
