package console

import (
	"slices"

	"cryptoserve/api/wire"
)

// An operation can stop the node that serves the console. Its form then says so, and its result leads to another node.

// stopsNode adapts an operation whose target is a node. The effect completes the sentence "This page is served by NODE,".
func stopsNode(effect string, a *operation) *operation {
	a.warning = func(v *request) *alert {
		id := v.pathValue("target")
		c, err := v.api.Cluster(v.ctx)
		if err != nil || c.Node != id {
			return nil
		}
		return servingNodeAlert(&c, effect, a.url(id))
	}

	run := a.run
	a.run = func(v *request, id string, f formValues) (outcome, error) {
		c, err := v.api.Cluster(v.ctx) // afterward, this node may not respond
		if err != nil {
			return outcome{}, err
		}

		out, err := run(v, id, f)
		tookEffect := err == nil && out.preview == nil && out.kind == kindDone
		if !tookEffect || c.Node != id {
			return out, err
		}

		others := otherNodeLinks(&c, nodesURL(id))
		if len(others) > 0 {
			out = out.at(others[0].URL)
		}
		return out.showing(section{Text: []string{servedBy(&c, effect)}, Buttons: others}), nil
	}
	return a
}

// The effects for stopsNode.
const (
	untilRestarted = "which does not respond while it restarts"
	untilUnsealed  = "which serves only its unseal page once it is sealed"
	afterRemoval   = "which stops responding once it is removed"
	asStandby      = "which serves no requests once it is a standby"
)

func servedBy(c *wire.Cluster, effect string) string {
	return "This page is served by " + memberName(c, c.Node) + ", " + effect + "."
}

// servingNodeAlert warns that the responding node will stop, and links to a page on the other nodes.
func servingNodeAlert(c *wire.Cluster, effect, path string) *alert {
	a := &alert{Level: "warn", Lines: []string{servedBy(c, effect)}, Buttons: otherNodeLinks(c, path)}
	if len(a.Buttons) > 0 {
		a.Next = "To keep using the console, continue on another node. You may have to sign in there."
	}
	return a
}

// otherNodeLinks links to a page on each other node that serves the console.
func otherNodeLinks(c *wire.Cluster, path string) (links []link) {
	for _, m := range activeMembers(c) {
		serves := m.API != "" && m.Now.Healthy && !m.Standby
		if serves && m.ID != c.Node {
			links = append(links, link{Text: "Open on " + m.Name, URL: "https://" + m.API + path})
		}
	}
	return links
}

// memberName returns the name of a node, or its ID if it is not a member.
func memberName(c *wire.Cluster, id string) string {
	if i := slices.IndexFunc(c.Members, func(m wire.ClusterMember) bool { return m.ID == id }); i >= 0 {
		return c.Members[i].Name
	}
	return id
}
