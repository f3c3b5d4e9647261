package membership

import (
	"slices"

	"cryptoserve/engine/service/nodes"
)

// SetDevelopment marks this node as a development node. Such a node has a single user by design, so it omits the
// notices that recommend a second operator or tenant owner. SetDevelopment must be called before the Service is used.
func (s *Service) SetDevelopment() { s.notices.dev = true }

// relevant removes the notices that do not apply to this node.
func (n *noticeCache) relevant(list []nodes.Notice) []nodes.Notice {
	if !n.dev {
		return list
	}
	return slices.DeleteFunc(list, func(x nodes.Notice) bool { return x.Code == "one-operator" || x.Code == "one-owner" })
}
