package bench

import (
	"crypto/rand"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/api/wire"
)

// The numbers of concurrent clients in the bulk row.
const (
	creatingClients = 16
	writingClients  = 128
	// noisyClients exceeds the limit on concurrent key creations, so that the tenant uses its whole share.
	noisyClients = 32
)

// scaleBulk measures concurrent writes, with count requests in each round.
func (s *bench) scaleBulk(b *testing.B, count int) {
	n := s.newNode(b).start(b)
	neighbor := encryptLoad(b, n.addTenant(b), goalSize)

	var vault, beside *scaleNode
	if s.vault != "" {
		vault = s.startRaftVault(b)
	}
	if s.options.beside != "" {
		beside = s.newNode(b)
		beside.command[0] = s.options.beside
		beside.start(b)
	}
	time.Sleep(s.settle)

	compare := func(op scaleOperation, clients int, other *scaleNode, name string) {
		var own, others []slice
		for round := range s.rounds {
			own = append(own, n.each(b, op, round*count, count, clients))
			if other != nil {
				others = append(others, other.each(b, op, round*count, count, clients))
			}
		}

		m := baseMetrics(own)
		if other != nil {
			m["cpu-of-"+name] = cpuPerOperation(own) / cpuPerOperation(others)
			m["of-"+name] = median(ratios(own, others))
			show(b, op.name+"/"+name, baseMetrics(others))
			other.kill()
		}
		show(b, op.name, m)
	}
	compare(secretWrite, writingClients, beside, "beside")
	compare(keyCreation, creatingClients, vault, "vault")

	s.bulkNeighbor(b, n, neighbor, count)
}

// bulkNeighbor compares another tenant's latency during key creations with that during secret writes.
func (s *bench) bulkNeighbor(b *testing.B, n *scaleNode, neighbor *load, count int) {
	var duringKeys, duringSecrets []slice
	for round := range s.rounds {
		first := (s.rounds + round) * count
		keys := neighbor.during(b, func() slice { return n.each(b, keyCreation, first, count, noisyClients) })
		secrets := neighbor.during(b, func() slice { return n.each(b, secretWrite, first, count, noisyClients) })

		duringKeys = append(duringKeys, keys)
		duringSecrets = append(duringSecrets, secrets)
	}

	keys := baseMetrics(duringKeys)["p50-ms"]
	secrets := baseMetrics(duringSecrets)["p50-ms"]
	show(b, "neighbor", metrics{"p50-ms": keys, "secret-writes-p50-ms": secrets, "p50-of-secret-writes": keys / secrets})
}

// during runs the load on one connection beside other work. It omits the requests that ran while the work was prepared.
func (l *load) during(b *testing.B, work func() slice) slice {
	c, err := dial(b.Context(), l.server)
	fatalIf(b, err)
	defer c.Close()
	fatalIf(b, l.warm(c))

	var (
		done   atomic.Bool
		client sync.WaitGroup
		sent   []time.Time
	)
	client.Go(func() {
		for err == nil && !done.Load() {
			sent = append(sent, time.Now())
			_, err = c.do(l.request)
		}
	})

	result := slice{elapsed: work().elapsed}
	began := time.Now().Add(-result.elapsed)
	done.Store(true)
	client.Wait()
	fatalIf(b, err)

	for i := range len(sent) - 1 {
		if sent[i].After(began) {
			result.latencies = append(result.latencies, sent[i+1].Sub(sent[i]))
		}
	}
	return result
}

// addTenant creates a tenant, and returns the server with the token of an application in that tenant.
func (n *scaleNode) addTenant(b *testing.B) *server {
	var tenant wire.InvitedTenant
	fatalIf(b, n.call(n.owner, "/api/v1/tenants", object{"name": "neighbor"}, &tenant))

	var owner wire.SessionResponse
	acceptance := object{"code": tenant.InvitationCode, "name": "neighbor", "password": rand.Text()}
	fatalIf(b, n.call("", "/api/v1/auth/invitations/accept", acceptance, &owner))

	var app wire.IssuedApplication
	spec := object{"name": "neighbor", "grants": []object{{"context": benchContext, "encrypt": true}}}
	fatalIf(b, n.call(owner.Token, "/api/v1/applications", spec, &app))

	other := *n.server
	other.token = app.AccessToken
	return &other
}
