package fleet

import "slices"

// SetDevelopment marks this node as a development node, which has a single user by design and therefore does not ask
// for a second operator or owner. It must be called before the Fleet is used.
func (f *Fleet) SetDevelopment() { f.notices.dev = true }

// relevant removes the notices that do not apply to this node.
func (n *noticeCache) relevant(list []Notice) []Notice {
	if !n.dev {
		return list
	}
	return slices.DeleteFunc(list, func(x Notice) bool { return x.Code == "one-operator" || x.Code == "one-owner" })
}
