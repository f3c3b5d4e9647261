package cluster

import (
	"errors"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

func TestEveryCreationIsLimitedByMemoryOrListed(t *testing.T) {
	testenv.Convention(t)
	// These keep access and the cluster working, or have small quotas.
	urgent := strings.Fields(`CreateCluster CreateUser CreateSession CreateRefresh CreateImport CreateInvitation CreateDevice
		PutPolicy AddMember CreateJoinInvitation AddPasskey AddClientKey CreateIssuer CreateServiceUser AddTransitVersions
		CreateOpaqueToken`)
	creates := regexp.MustCompile(`^(Create|Add|Put|Import|Enroll)`)
	for _, kind := range command.Kinds() {
		if name := kind.Name(); creates.MatchString(name) &&
			growsState(reflect.Zero(kind).Interface().(command.Command)) == slices.Contains(urgent, name) {
			t.Errorf("%s must be either in growsState (growth.go) or listed here as urgent", name)
		}
	}
}

func TestFullMemoryRejectsOnlyNewRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _ := newStandbyCluster(t, 1)
		var full atomic.Bool
		g.stop(g.leader())
		g.adapt = func(c *Config) { c.MemoryFull = full.Load }
		n := g.start(1, false)
		g.awaitReady(n)
		full.Store(true)
		if _, err := n.Propose(testContext(t), statetest.NewTenant("ten-new")); !errors.Is(err, command.CauseQuota) {
			t.Errorf("got %v, want a rejection for a quota", err)
		}
		mustPropose(t, n, statetest.LeaseOne)
		mustPropose(t, n, command.SetApplicationStatus{Tenant: "ten-a", Application: "app-1", Status: entity.Disabled})
		full.Store(false)
		mustPropose(t, n, statetest.NewTenant("ten-new"))
	})
}
