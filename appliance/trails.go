package appliance

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"

	"cryptoserve/cluster/transport"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/auditquery"
)

// methodAudit is the node call by which another member searches this node's audit log. It takes an audit.Query and answers an audit.Found,
// both as JSON. Older programs do not answer it.
const methodAudit = "audit"

// methodWork is the node call by which another member has this node add up its audit log. It takes an audit.WorkQuery and answers an
// audit.Worked, both as JSON. Older programs do not answer it.
const methodWork = "audit-work"

// answering has another member read this node's audit log in a way that takes a question and gives an answer, both as JSON.
func answering[Q, A any](ctx context.Context, request []byte, read func(context.Context, Q) (A, error)) ([]byte, error) {
	var question Q
	if err := json.Unmarshal(request, &question); err != nil {
		return nil, err
	}
	return answerOf(read(ctx, question))
}

// answerOf returns the answer to another member that asked for something in the audit log.
func answerOf(found any, err error) ([]byte, error) {
	if errors.Is(err, audit.ErrBusy) {
		return nil, &transport.RemoteError{Code: transport.CodeBusy, Detail: audit.ErrBusy.Detail}
	}
	if err != nil {
		return nil, err
	}
	var answer bytes.Buffer
	to := json.NewEncoder(&answer)
	to.SetEscapeHTML(false) // which would make up to six bytes of one
	err = to.Encode(found)
	return answer.Bytes(), err
}

// trails searches the audit logs of all members at once, or of one alone.
func (n *node) trails(ctx context.Context, q *audit.Query, only string, from map[string]uint64) []auditquery.NodeResult {
	members, ids := n.logs(only)
	return atOnce(ids, func(id string) auditquery.NodeResult {
		own := *q
		if own.Before = from[id]; own.Before == 1 { // nothing stands before the first record
			return auditquery.NodeResult{Node: id}
		}
		found, trouble := readLog(ctx, n, id, members[id], methodAudit, own, n.audit.Search)
		found.Only(&own)
		return auditquery.NodeResult{Node: id, Problem: trouble, Found: found}
	})
}

// work adds up the audit logs of all members at once.
func (n *node) work(ctx context.Context, q *audit.WorkQuery) []auditquery.NodeUsage {
	members, ids := n.logs("")
	return atOnce(ids, func(id string) auditquery.NodeUsage {
		worked, trouble := readLog(ctx, n, id, members[id], methodWork, *q, n.audit.Work)
		return auditquery.NodeUsage{Node: id, Problem: trouble, Worked: worked}
	})
}

// atOnce asks several nodes at the same time.
func atOnce[P any](ids []string, ask func(id string) P) []P {
	parts := make([]P, len(ids))
	var wait sync.WaitGroup
	for i, id := range ids {
		wait.Go(func() { parts[i] = ask(id) })
	}
	wait.Wait()
	return parts
}

// readLog reads the audit log of a member by a method, or this node's own. Trouble says why there is no answer.
func readLog[Q, A any](
	ctx context.Context, n *node, id string, m memberEntry, method string, question Q, own func(context.Context, Q) (A, error),
) (answer A, trouble string) {
	var err error
	if id == n.identity.NodeID {
		answer, err = own(ctx, question)
	} else {
		err = n.askLog(ctx, m, method, question, &answer)
	}
	return answer, n.troubleOf(id, err)
}

// logs returns the nodes that have an audit log, or one alone.
func (n *node) logs(only string) (members map[string]memberEntry, ids []string) {
	members = map[string]memberEntry{}
	if n.network != nil {
		for _, m := range n.members.all() {
			if !m.Removed {
				members[m.ID], ids = m, append(ids, m.ID)
			}
		}
	}
	if _, known := members[n.identity.NodeID]; !known {
		ids = append(ids, n.identity.NodeID)
	}
	return members, slices.DeleteFunc(ids, func(id string) bool { return only != "" && id != only })
}

// troubleOf says why a log gave no answer; empty when it gave one.
func (n *node) troubleOf(id string, err error) string {
	if refused, ok := errors.AsType[*transport.RemoteError](err); errors.Is(err, audit.ErrBusy) || ok && refused.Code == transport.CodeBusy {
		return auditquery.ProblemBusy
	}
	if err != nil {
		n.log.Warn("an audit log could not be searched", "node", id, "error", err)
		return "it does not answer, or cannot read its audit log; its own log says why"
	}
	return ""
}

// askLog has another member read its audit log.
func (n *node) askLog(ctx context.Context, m memberEntry, method string, question, found any) error {
	request, err := json.Marshal(question)
	if err != nil {
		return err
	}
	answer, err := n.request(ctx, m, method, request)
	if err != nil {
		return err
	}
	return json.Unmarshal(answer, found)
}
