package console

import (
	"slices"
	"testing"
	"time"

	"cryptoserve/api/wire"
)

var testNow = time.Date(2026, 3, 10, 12, 0, 30, 0, time.UTC)

func stamp(offset time.Duration) string { return testNow.Add(offset).Format(time.RFC3339) }

// healthyCluster returns three healthy voters in an order that is not sorted by name. node-10 is the leader.
func healthyCluster() *wire.Cluster {
	c := &wire.Cluster{Voters: 3, Healthy: 3, Majority: 2, CanFail: 1, CommandVersion: 4}
	for i, name := range []string{"node-10", "node-2", "node-1"} {
		c.Members = append(c.Members, wire.ClusterMember{
			ID: name, Name: name, Program: "1.0", Installed: "1.0", CommandVersion: 4, Token: &wire.MemberToken{Answers: true},
			Now: &wire.MemberState{Reachable: true, Healthy: true, Voter: true, Leader: i == 0, LastIndex: 100, Applied: uint64(100 - i)},
		})
		c.Certificates = append(c.Certificates,
			wire.NodeCertificate{Node: name, Use: "former-cluster-ca", NotAfter: stamp(time.Hour)},
			wire.NodeCertificate{Node: name, Use: "api", NotAfter: stamp(time.Duration(20+i) * 24 * time.Hour)},
			wire.NodeCertificate{Node: name, Use: "cluster", NotBefore: stamp(-11 * time.Hour), NotAfter: stamp(13 * time.Hour)})
	}
	return c
}

// disconnect makes the last n members unreachable.
func disconnect(c *wire.Cluster, n int) {
	for i := len(c.Members) - n; i < len(c.Members); i++ {
		c.Members[i].Now, c.Members[i].Token = &wire.MemberState{Voter: true}, nil
	}
	c.Healthy, c.CanFail, c.Certificates = c.Healthy-n, c.CanFail-n, c.Certificates[:len(c.Certificates)-3*n]
}

func TestClusterTiles(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*wire.Cluster)
		want   [4]string // health, failure tolerance, HSM, certificate
	}{
		"healthy":         {func(*wire.Cluster) {}, [4]string{"good Healthy", "good 1 node", "good Available", "good in 20 days"}},
		"node down":       {func(c *wire.Cluster) { disconnect(c, 1) }, [4]string{"warn Degraded", "warn 0 nodes", "warn 2 of 3", "quiet in 20 days"}},
		"quorum loss":     {func(c *wire.Cluster) { disconnect(c, 2) }, [4]string{"bad No quorum", "bad 0 nodes", "warn 1 of 3", "quiet in 20 days"}},
		"HSM down":        {func(c *wire.Cluster) { c.Members[1].Token.Answers = false }, [4]string{"good Healthy", "good 1 node", "bad Unavailable", "good in 20 days"}},
		"CA expiring":     {func(c *wire.Cluster) { c.Certificates[0].Use = "api-ca" }, [4]string{"good Healthy", "good 1 node", "good Available", "warn in 60 minutes"}},
		"renewal overdue": {func(c *wire.Cluster) { c.Certificates[2].NotAfter = stamp(2 * time.Hour) }, [4]string{"good Healthy", "good 1 node", "good Available", "warn in 2 hours"}},
		"expired":         {func(c *wire.Cluster) { c.Certificates[4].NotAfter = stamp(0) }, [4]string{"good Healthy", "good 1 node", "good Available", "bad Expired"}},
		"no status":       {nil, [4]string{"quiet Unknown", "quiet Unknown", "quiet Unknown", "quiet Unknown"}},
	} {
		var c *wire.Cluster
		if tt.change != nil {
			c = healthyCluster()
			tt.change(c)
		}
		o := &wire.Overview{State: "operational"}
		for i, got := range []tile{healthTile(o, c), toleranceTile(c), hsmTile(o, c), certificateTile(o, c, testNow)} {
			if got.Level+" "+got.Value != tt.want[i] {
				t.Errorf("%s: got %+v, want %s", name, got, tt.want[i])
			}
		}
	}
}

func TestOtherNodesFindingsAreShown(t *testing.T) {
	c := healthyCluster()
	disconnect(c, 1)
	full := wire.Reason{Code: "data-disk-full", Detail: "Full.", Urgency: "page"}
	c.Health = &wire.HealthReport{Status: wire.HealthProblems, Nodes: []wire.NodeHealth{
		{ID: "node-10", Name: "node-10", State: wire.HealthUnknown},
		{ID: "node-2", Name: "node-2", State: wire.StateOperational, Findings: []wire.Reason{full}},
		{ID: "node-1", Name: "node-1", State: wire.StateSealed},
	}}
	for i, want := range []string{"unknown", "needs attention", "sealed"} {
		if got := memberHealth(c, &c.Members[i]).Text; got != want {
			t.Errorf("%s is %q, want %q", c.Members[i].Name, got, want)
		}
	}
	o := &wire.Overview{State: wire.StateOperational, Health: c.Health}
	if got := healthTile(o, healthyCluster()); got.Level != "warn" {
		t.Errorf("got the tile %+v, want a warning", got)
	}
	if got := allFindings(o); len(got) != 1 || got[0].Detail != "Node node-2: Full." {
		t.Errorf("got %+v, want the finding of node-2", got)
	}
}

func TestBacklogSections(t *testing.T) {
	if got := backlogSections(nil); got != nil {
		t.Errorf("without a backlog: %+v", got)
	}
	var got []string
	for _, c := range backlogSections([]wire.Backlog{{Type: "rotation", Done: 997, Pending: 2, Delayed: 2, Waiting: 1}})[0].Table.Rows[0] {
		got = append(got, c.Text)
	}
	if want := []string{"Key rotation", "99%", "997", "2", "2", "1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBackupTile(t *testing.T) {
	daily := &wire.BackupSchedule{EveryMinutes: 1440}
	stored := []wire.Backup{
		{StoredAt: stamp(-time.Minute), Problem: "damaged"},
		{StoredAt: stamp(-time.Hour), Manifest: &wire.BackupManifest{CreatedAt: stamp(-72 * time.Hour)}},
		{StoredAt: stamp(-3 * time.Hour)},
	}
	for _, tt := range []struct {
		backups *wire.Backups
		want    string
	}{
		{nil, "quiet Unknown"},
		{&wire.Backups{}, "warn None"},
		{&wire.Backups{Targets: []wire.BackupTarget{{Problem: "not mounted"}}}, "quiet Unknown"},
		{&wire.Backups{Backups: stored, Schedule: daily}, "good 3 hours ago"},
		{&wire.Backups{Backups: stored, Schedule: daily, Targets: []wire.BackupTarget{{Problem: "not mounted"}}}, "warn 3 hours ago"},
		{&wire.Backups{Backups: stored}, "quiet 3 hours ago"},
		{&wire.Backups{Backups: stored, Schedule: daily, Problem: "late"}, "warn 3 hours ago"},
		{&wire.Backups{Backups: []wire.Backup{{StoredAt: stamp(-time.Hour), RehearsalFailed: "damaged"}}}, "bad 60 minutes ago"},
		{&wire.Backups{Backups: []wire.Backup{{StoredAt: stamp(time.Hour)}}}, "quiet Unknown"},
	} {
		if got := backupTile(tt.backups, testNow); got.Level+" "+got.Value != tt.want {
			t.Errorf("%+v: got %+v, want %s", tt.backups, got, tt.want)
		}
	}
}

func TestActivityCharts(t *testing.T) {
	minute := func(ago time.Duration) string { return stamp(-ago*time.Minute - 30*time.Second) }
	charts := activitySection([]wire.Minute{
		{At: minute(60), Answered: 1e9}, // outside the chart
		{At: minute(59), Answered: 90_000, WithinUS: 2500},
		{At: minute(1), Answered: 750},
	}, testNow).Charts
	rate, latency := charts[0], charts[2]
	if rate.Peak != "1,500 requests/s" || rate.Latest != "12.5 requests/s" || !slices.Equal(rate.Ticks, []string{"2,000", "1,000", "0"}) {
		t.Errorf("request rate: %+v", rate)
	}
	if want := []bar{{0, 25, 75, "2026-03-10 11:01 UTC: 1,500 requests/s"}, {116, 99, 1, "2026-03-10 11:59 UTC: 12.5 requests/s"}}; !slices.Equal(rate.Bars, want) {
		t.Errorf("bars: got %v, want %v", rate.Bars, want)
	}
	if latency.Peak != "2.5 ms" || latency.Latest != "no data" || !slices.Equal(latency.Ticks, []string{"5", "2.5", "0"}) {
		t.Errorf("latency: %+v", latency)
	}
}

func TestMembersTable(t *testing.T) {
	c := healthyCluster()
	c.Members[1].Now.Voter = false
	c.Members = append(c.Members, wire.ClusterMember{Name: "removed"})
	members := membersTable(c)
	var got [][4]string
	for _, row := range members.Rows {
		column := func(name string) string { return row[slices.Index(members.Columns, name)].Text }
		got = append(got, [4]string{column("Name"), column("Role"), column("Lag"), column("Version")})
	}
	want := [][4]string{{"node-1", "Follower", "2 entries", "1.0"}, {"node-2", "Non-voter", "1 entry", "1.0"}, {"node-10", "Leader", "0 entries", "1.0"}}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestOnlyApplicableActionsAreOffered(t *testing.T) {
	check := func(name string, got []string, want ...string) {
		t.Helper()
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
		for _, op := range got {
			if operationsByName[op] == nil {
				t.Errorf("%s: unknown operation %s", name, op)
			}
		}
	}
	c := healthyCluster()
	c.Members[1].Installed = "1.1"
	check("cluster", clusterActions(c), "invite-node", "transfer", "compare-nodes", "seal-all", "shutdown")
	check("leader", nodeActions(c, &c.Members[0]), "seal-node", "remove-node", "contain-node")
	check("outdated follower", nodeActions(c, &c.Members[1]), "lead", "upgrade-node", "seal-node", "remove-node", "contain-node")
	c.Members[0].Process = &wire.NodeProcess{ID: "a", Ready: true}
	check("current leader", nodeActions(c, &c.Members[0]), "restart-node", "seal-node", "remove-node", "contain-node")
	c.Members[0].Process = nil
	disconnect(c, 1)
	check("unreachable node", nodeActions(c, &c.Members[2]), "remove-node", "contain-node")

	c.Members[0].CommandVersion++
	if canFinalize(c) {
		t.Error("an upgrade can be finalized before all nodes support it")
	}
	c.Members, c.Notices = c.Members[:1], []wire.Reason{{Code: "access-recovered"}}
	if !canFinalize(c) {
		t.Error("an upgrade that all nodes support cannot be finalized")
	}
	check("single node", nodeActions(c, &c.Members[0]), "seal-node")
	check("after a recovery", clusterActions(c), "invite-node", "contain-recovery", "seal-all", "shutdown")
}
