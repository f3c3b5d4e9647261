package state

import (
	"crypto/sha256"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

func TestJoinsRefuse(t *testing.T) {
	testenv.Sequential(t)
	invite := func(f func(*entity.JoinInvitation)) command.Command {
		return statetest.Changed(statetest.NewJoinInvitation(9, 100, 200), func(c *command.CreateJoinInvitation) { f(&c.Invitation) })
	}
	ask := func(f func(*entity.Join)) command.Command {
		return statetest.Changed(statetest.NewJoin(1, 100, 200), func(c *command.RequestJoin) { f(&c.Join) })
	}
	shared := func(f func(*entity.Join)) command.Command {
		return ask(func(j *entity.Join) {
			j.Method, j.JoinKey, j.OAEP, j.Check = entity.JoinShared, nil, "", statetest.JoinCheckValues()
			f(j)
		})
	}
	two, three := statetest.NewJoin(2, 20, statetest.ExpiryTime), statetest.NewJoin(3, 20, statetest.ExpiryTime)
	decide := func(f func(*command.DecideJoin)) command.Command {
		return statetest.Changed(statetest.JoinDecision(&two.Join, true, 100), f)
	}
	sharedRequest := statetest.NewJoin(1, 20, statetest.ExpiryTime)
	sharedRequest.Join.Method, sharedRequest.Join.JoinKey, sharedRequest.Join.OAEP = entity.JoinShared, nil, ""
	sharedRequest.Join.Check = statetest.JoinCheckValues()
	const (
		code, node, address, key, method = "unknown, used or over", "no valid id or name", "no valid address", "no valid key", "does not fit the method"
		values, waits, ended             = "key check values do not fit", "does not wait", "does not exist, or is over"
	)
	assertRejections(t, map[string]rejectionCase{
		"invite: no id":          {invite(func(i *entity.JoinInvitation) { i.ID = "" }), fault.Malformed, "is not valid", nil},
		"invite: no hash":        {invite(func(i *entity.JoinInvitation) { i.Hash = [32]byte{} }), fault.Malformed, "is not valid", nil},
		"invite: over":           {invite(func(i *entity.JoinInvitation) { i.ExpiresAt = 100 }), fault.Malformed, "is not valid", nil},
		"invite: too long":       {invite(func(i *entity.JoinInvitation) { i.ExpiresAt = 101 + 24*3600*1000 }), fault.Malformed, "longer than a day", nil},
		"invite: id twice":       {invite(func(i *entity.JoinInvitation) { i.ID = statetest.JoinCodeID(1) }), fault.Conflict, "exists already", nil},
		"invite: code twice":     {invite(func(i *entity.JoinInvitation) { i.Hash = statetest.JoinHash(1) }), fault.Conflict, "exists already", nil},
		"drop: unknown":          {command.DropJoinInvitation{ID: statetest.JoinCodeID(9)}, fault.NotFound, "does not exist", nil},
		"drop: used":             {command.DropJoinInvitation{ID: statetest.JoinCodeID(2)}, fault.NotFound, "does not exist", nil},
		"ask: wrong code":        {ask(func(j *entity.Join) { j.Hash = statetest.JoinHash(9) }), fault.Unauthenticated, code, nil},
		"ask: used code":         {ask(func(j *entity.Join) { j.Hash, j.Invitation = statetest.JoinHash(2), statetest.JoinCodeID(2) }), fault.Unauthenticated, code, nil},
		"ask: withdrawn code":    {statetest.NewJoin(1, 100, 200), fault.Unauthenticated, code, []command.Command{command.DropJoinInvitation{ID: statetest.JoinCodeID(1)}}},
		"ask: ended code":        {statetest.NewJoin(1, statetest.ExpiryTime, statetest.ExpiryTime+1), fault.Unauthenticated, code, nil},
		"ask: another code's id": {ask(func(j *entity.Join) { j.Invitation = statetest.JoinCodeID(2) }), fault.Unauthenticated, code, nil},
		"ask: no id":             {ask(func(j *entity.Join) { j.ID = "" }), fault.Malformed, node, nil},
		"ask: id twice":          {ask(func(j *entity.Join) { j.ID = statetest.JoinID(2) }), fault.Conflict, "exists already", nil},
		"ask: no node":           {ask(func(j *entity.Join) { j.Node = "" }), fault.Malformed, node, nil},
		"ask: bad node":          {ask(func(j *entity.Join) { j.Node = "../x" }), fault.Malformed, node, nil},
		"ask: bad name":          {ask(func(j *entity.Join) { j.Name = "a b" }), fault.Malformed, node, nil},
		"ask: long name":         {ask(func(j *entity.Join) { j.Name = strings.Repeat("n", 65) }), fault.Malformed, node, nil},
		"ask: no port":           {ask(func(j *entity.Join) { j.Address = "192.0.2.1" }), fault.Malformed, address, nil},
		"ask: port 0":            {ask(func(j *entity.Join) { j.Address = "192.0.2.1:0" }), fault.Malformed, address, nil},
		"ask: bad API":           {ask(func(j *entity.Join) { j.API = ":1" }), fault.Malformed, address, nil},
		"ask: no key":            {ask(func(j *entity.Join) { j.NodeKey = nil }), fault.Malformed, key, nil},
		"ask: long key":          {ask(func(j *entity.Join) { j.NodeKey = statetest.Fill(257, 1) }), fault.Malformed, key, nil},
		"ask: strange method":    {ask(func(j *entity.Join) { j.Method = "post" }), fault.Malformed, "not known", nil},
		"ask: no join key":       {ask(func(j *entity.Join) { j.JoinKey = nil }), fault.Malformed, method, nil},
		"ask: long join key":     {ask(func(j *entity.Join) { j.JoinKey = statetest.Fill(2049, 1) }), fault.Malformed, method, nil},
		"ask: no OAEP":           {ask(func(j *entity.Join) { j.OAEP = "" }), fault.Malformed, method, nil},
		"ask: values":            {ask(func(j *entity.Join) { j.Check = statetest.JoinCheckValues() }), fault.Malformed, values, nil},
		"ask: long program":      {ask(func(j *entity.Join) { j.Program = strings.Repeat("p", 65) }), fault.Malformed, "too long", nil},
		"ask: approved":          {ask(func(j *entity.Join) { j.State = entity.JoinApproved }), fault.Malformed, waits, nil},
		"ask: with keys":         {ask(func(j *entity.Join) { j.Transfer = statetest.NewKeyTransfer() }), fault.Malformed, waits, nil},
		"ask: decided":           {ask(func(j *entity.Join) { j.DecidedBy = "x" }), fault.Malformed, waits, nil},
		"ask: over":              {ask(func(j *entity.Join) { j.ExpiresAt = j.CreatedAt }), fault.Malformed, waits, nil},
		"ask: old program":       {ask(func(j *entity.Join) { j.CommandVersion = 0 }), fault.Conflict, "commands of version 1", nil},
		"ask: id that waits":     {ask(func(j *entity.Join) { j.Node = statetest.JoinNodeID(2) }), fault.Conflict, "id or name", nil},
		"ask: name approved":     {ask(func(j *entity.Join) { j.Name = "host-3" }), fault.Conflict, "id or name", nil},
		"ask: id of a member":    {ask(func(j *entity.Join) { j.Node = statetest.JoinNodeID(4) }), fault.Conflict, "with this id", nil},
		"ask: key of a member":   {ask(func(j *entity.Join) { j.NodeKey = statetest.Fill(91, 4) }), fault.Conflict, "with this key", nil},
		"ask: name of a member":  {ask(func(j *entity.Join) { j.Name = "host-4" }), fault.Conflict, "with this name", nil},
		"ask: its address":       {ask(func(j *entity.Join) { j.Address = "192.0.2.4:8444" }), fault.Conflict, "with this address", nil},
		"shared: with join key":  {shared(func(j *entity.Join) { j.JoinKey = statetest.Fill(550, 1) }), fault.Malformed, method, nil},
		"shared: with OAEP":      {shared(func(j *entity.Join) { j.OAEP = "SHA-1" }), fault.Malformed, method, nil},
		"shared: no values":      {shared(func(j *entity.Join) { j.Check.WrapSecret = nil }), fault.Malformed, values, nil},
		"decide: unknown":        {decide(func(c *command.DecideJoin) { c.ID = statetest.JoinID(9) }), fault.NotFound, ended, nil},
		"decide: over":           {decide(func(c *command.DecideJoin) { c.At = statetest.ExpiryTime }), fault.NotFound, ended, nil},
		"decide: fingerprint":    {decide(func(c *command.DecideJoin) { c.Fingerprint[31] ^= 1 }), fault.Conflict, "not that of the node", nil},
		"decide: approved twice": {statetest.JoinDecision(&three.Join, true, 100), fault.Conflict, "decided already", nil},
		"decide: after approval": {statetest.JoinDecision(&three.Join, false, 100), fault.Conflict, "decided already", nil},
		"decide: after denial":   {statetest.JoinDecision(&two.Join, true, 100), fault.Conflict, "decided already", []command.Command{statetest.JoinDecision(&two.Join, false, 90)}},
		"decide: by nobody":      {decide(func(c *command.DecideJoin) { c.By = "" }), fault.Malformed, "nobody", nil},
		"decide: no keys":        {decide(func(c *command.DecideJoin) { c.Transfer = nil }), fault.Malformed, "does not fit", nil},
		"decide: half the keys":  {decide(func(c *command.DecideJoin) { c.Transfer.WrapSecret = nil }), fault.Malformed, "not whole", nil},
		"decide: huge keys":      {decide(func(c *command.DecideJoin) { c.Transfer.Master = statetest.Fill(2049, 1) }), fault.Malformed, "not whole", nil},
		"decide: no values":      {decide(func(c *command.DecideJoin) { c.Transfer.Check.Master = nil }), fault.Malformed, "not whole", nil},
		"decide: denied, keys":   {decide(func(c *command.DecideJoin) { c.Approve = false }), fault.Malformed, "gets no keys", nil},
		"decide: shared, keys": {
			statetest.Changed(statetest.JoinDecision(&sharedRequest.Join, true, 100), func(c *command.DecideJoin) { c.Transfer = statetest.NewKeyTransfer() }),
			fault.Malformed, "does not fit", []command.Command{sharedRequest},
		},
		"complete: unknown":        {command.CompleteJoin{ID: statetest.JoinID(9), At: 100}, fault.NotFound, ended, nil},
		"complete: over":           {command.CompleteJoin{ID: statetest.JoinID(3), At: statetest.ExpiryTime}, fault.NotFound, ended, nil},
		"complete: not approved":   {command.CompleteJoin{ID: statetest.JoinID(2), At: 100}, fault.Conflict, "not approved", nil},
		"complete: denied":         {command.CompleteJoin{ID: statetest.JoinID(2), At: 100}, fault.Conflict, "not approved", []command.Command{statetest.JoinDecision(&two.Join, false, 90)}},
		"complete: twice":          {command.CompleteJoin{ID: statetest.JoinID(4), At: 100}, fault.Conflict, "joined already", nil},
		"complete: twice in a row": {command.CompleteJoin{ID: statetest.JoinID(3), At: 100}, fault.Conflict, "joined already", []command.Command{command.CompleteJoin{ID: statetest.JoinID(3), At: 99}}},
	})
}

// TestJoin follows a node from invitation to membership.
func TestJoin(t *testing.T) {
	db := world(t)
	view := func() *View { return NewView(db, 0) }
	ask := statetest.NewJoin(1, 100, 200)
	mustApply(t, db, ask)
	if view().JoinInvitation(statetest.JoinHash(1)) != nil || len(view().JoinInvitations()) != 0 {
		t.Fatal("the invitation is not used up")
	}
	if got := view().Join(statetest.JoinID(1)); !reflect.DeepEqual(*got, ask.Join) {
		t.Fatalf("join: got %+v, want %+v", got, ask.Join)
	}
	mustApply(t, db, statetest.JoinDecision(&ask.Join, true, 110))
	want := ask.Join
	want.State, want.Transfer, want.DecidedBy, want.DecidedAt = entity.JoinApproved, statetest.NewKeyTransfer(), statetest.UserID("ten-b", 1), 110
	if got := view().Join(statetest.JoinID(1)); !reflect.DeepEqual(*got, want) {
		t.Fatalf("join: got %+v, want %+v", got, want)
	}
	if view().Member(statetest.JoinNodeID(1)) != nil {
		t.Fatal("it is a member before it has the keys")
	}
	mustApply(t, db, command.CompleteJoin{ID: statetest.JoinID(1), At: 120})
	want.State, want.Transfer = entity.JoinDone, nil
	if got := view().Join(statetest.JoinID(1)); !reflect.DeepEqual(*got, want) {
		t.Fatalf("join: got %+v, want %+v", got, want)
	}
	member := entity.Member{
		ID: statetest.JoinNodeID(1), Name: "host-1", Address: "192.0.2.1:8444", Key: sha256.Sum256(statetest.Fill(91, 1)), Status: entity.MemberActive,
		API: "192.0.2.1:8443", JoinedAt: 120, CommandVersion: 1, Program: "1.0.0",
	}
	if got := view().Member(statetest.JoinNodeID(1)); !reflect.DeepEqual(*got, member) {
		t.Fatalf("member: got %+v, want %+v", got, member)
	}
	// Expired invitations and requests are pruned when the next one is created.
	mustApply(t, db, statetest.NewJoinInvitation(5, 30, 40), statetest.NewJoinInvitation(6, 200, 300), statetest.NewJoin(6, 210, 300))
	if view().JoinInvitation(statetest.JoinHash(5)) != nil || view().Join(statetest.JoinID(1)) != nil || view().Join(statetest.JoinID(2)) == nil {
		t.Fatal("what is over stays, or something goes that is not")
	}
}

// TestJoinWithoutTransfer checks that a node whose HSM already has the keys can join without a key transfer.
func TestJoinWithoutTransfer(t *testing.T) {
	for _, method := range []entity.JoinMethod{entity.JoinShared, entity.JoinPreloaded} {
		db := world(t)
		ask := statetest.NewJoin(1, 100, 200)
		ask.Join.Method, ask.Join.JoinKey, ask.Join.OAEP, ask.Join.Check, ask.Join.API = method, nil, "", statetest.JoinCheckValues(), ""
		mustApply(t, db, ask, statetest.JoinDecision(&ask.Join, true, 110), command.CompleteJoin{ID: statetest.JoinID(1), At: 120})
		if NewView(db, 0).Member(statetest.JoinNodeID(1)) == nil {
			t.Fatalf("%s: it is no member", method)
		}
	}
}

// TestRemovedNodesCannotRejoin checks that a removed node's ID and key cannot be reused, although its name and address
// can. The checks made for a join request are repeated when the join completes.
func TestRemovedNodesCannotRejoin(t *testing.T) {
	db := world(t)
	remove := func(n int) {
		edit(db, func(txn *memdb.Txn) {
			m := *first[entity.Member](txn, tableMembers, indexID, statetest.JoinNodeID(n))
			m.Status, m.RemovedAt = entity.MemberRemoved, 90
			put(txn, tableMembers, &m)
		})
	}
	remove(4)
	try := func(change func(*entity.Join)) command.Outcome {
		return applyAll(t, db, statetest.Changed(statetest.NewJoin(1, 100, 200), func(c *command.RequestJoin) { change(&c.Join) }))[0]
	}
	for name, change := range map[string]func(*entity.Join){
		"id": func(j *entity.Join) { j.Node = statetest.JoinNodeID(4) }, "key": func(j *entity.Join) { j.NodeKey = statetest.Fill(91, 4) },
	} {
		if out := try(change); out.Refused != fault.Conflict || !strings.Contains(out.Detail, "removed node") {
			t.Errorf("%s: got %+v, want Conflict containing \"removed node\"", name, out)
		}
	}
	if out := try(func(j *entity.Join) { j.Name, j.Address = "host-4", "192.0.2.4:8444" }); out.Refused != 0 {
		t.Fatalf("outcome: got %+v, want success", out)
	}
	waiting := NewView(db, 0).Join(statetest.JoinID(1))
	mustApply(t, db, statetest.JoinDecision(waiting, true, 110))
	edit(db, func(txn *memdb.Txn) {
		c := *first[entity.Cluster](txn, tableCluster, indexID, "")
		c.CommandVersion = 2
		put(txn, tableCluster, &c)
	})
	out := applyAll(t, db, command.CompleteJoin{ID: statetest.JoinID(1), At: 120})[0]
	if out.Refused != fault.Conflict || !strings.Contains(out.Detail, "commands of version 2") {
		t.Fatalf("outcome: got %+v, want Conflict containing \"commands of version 2\"", out)
	}
}

// TestJoinBounds checks the limits on invitations and pending join requests. Decided and expired ones do not count.
func TestJoinBounds(t *testing.T) {
	db := world(t) // has one invitation, one pending and one approved request
	for n := 10; n < 10+maxJoinInvitations-1; n++ {
		mustApply(t, db, statetest.NewJoinInvitation(n, 50, 5000))
	}
	if out := applyAll(t, db, statetest.NewJoinInvitation(500, 50, 5000))[0]; out.Refused != fault.Conflict || !strings.Contains(out.Detail, "withdraw some") {
		t.Fatalf("outcome: got %+v, want Conflict containing \"withdraw some\"", out)
	}
	for n := 10; n < 10+maxJoins-2; n++ {
		c := statetest.NewJoin(n, 60, 5000)
		c.Join.Address = fmt.Sprintf("host-%d:8444", n)
		mustApply(t, db, c)
	}
	if out := applyAll(t, db, statetest.NewJoin(1, 70, 5000))[0]; out.Refused != fault.RateLimited {
		t.Fatalf("outcome: got %+v, want RateLimited", out)
	}
	mustApply(t, db, statetest.JoinDecision(NewView(db, 0).Join(statetest.JoinID(10)), false, 80), statetest.NewJoin(1, 90, 5000))
	// Expired entries free their slots.
	mustApply(t, db, statetest.NewJoinInvitation(600, statetest.ExpiryTime, statetest.ExpiryTime+10), statetest.NewJoin(600, statetest.ExpiryTime+1, statetest.ExpiryTime+10))
	if len(NewView(db, 0).JoinInvitations()) != 0 || len(NewView(db, 0).Joins()) != 1 {
		t.Fatal("what has ended is there still")
	}
}
