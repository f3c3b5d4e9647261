package main

import (
	"net/url"
	"strings"
)

// mountID identifies the mount that a copy came from.
type mountID struct {
	address   string // the server's URL, without credentials or a default port
	namespace string // empty for the root namespace
	uuid      string // empty if the source does not reveal it, or release 1.5.0 recorded the copy
	name      string
}

// String returns the source that is recorded with a copy, so its format must never change.
func (id mountID) String() string {
	text := id.address
	if id.namespace != "" {
		text += " namespace " + escapePath(id.namespace)
	}
	if id.uuid != "" {
		text += " uuid " + escapePath(id.uuid)
	}
	return text + " mount " + escapePath(id.name)
}

// parseMountID reverses mountID.String. It returns the zero value for a source that another client has recorded.
func parseMountID(source string) mountID {
	words := strings.Split(source, " ")
	fields := map[string]string{}
	for i := 1; i+1 < len(words); i += 2 {
		fields[words[i]], _ = url.PathUnescape(words[i+1]) // an invalid one fails the comparison below
	}

	id := mountID{address: words[0], namespace: fields["namespace"], uuid: fields["uuid"], name: fields["mount"]}
	if id.String() != source {
		return mountID{}
	}
	return id
}

// server returns the ID of the mount's namespace at its address.
func (id mountID) server() mountID { return mountID{address: id.address, namespace: id.namespace} }

// mountMatch says whether two IDs name the same mount.
type mountMatch int

const (
	otherMount mountMatch = iota
	undecidedMount
	sameMount
)

// match compares two IDs. A UUID survives a move of the mount, and a server can have several addresses.
func (id mountID) match(other mountID) mountMatch {
	haveUUIDs := id.uuid != "" && other.uuid != ""
	samePlace := id.server() == other.server() && id.name == other.name

	switch {
	case haveUUIDs && id.uuid == other.uuid:
		return sameMount
	case haveUUIDs && samePlace: // the mount was created again, or another server has taken the address
		return undecidedMount
	case haveUUIDs, id.name != other.name:
		return otherMount
	case id.address != other.address:
		return undecidedMount
	case id.namespace != other.namespace:
		return otherMount
	default:
		return sameMount
	}
}

// serverID returns the ID of this run's namespace and address.
func (s *vaultSource) serverID() mountID {
	defaultPort := map[string]string{"http": ":80", "https": ":443"}[s.address.Scheme]
	host := strings.TrimSuffix(strings.ToLower(s.address.Host), defaultPort)
	address := url.URL{Scheme: s.address.Scheme, Host: host, Path: s.address.Path}

	id := mountID{address: address.String()}
	if namespace := strings.Trim(s.header.Get("X-Vault-Namespace"), "/"); namespace != "root" {
		id.namespace = namespace
	}
	return id
}

func (s *vaultSource) mountID(mount sourceMount) mountID {
	id := s.serverID()
	id.uuid = mount.UUID
	id.name = mount.name()
	return id
}

// sourceFor returns the source to send with an item of a mount. The server compares it exactly, so an earlier copy
// from the same mount keeps the text that it has recorded.
func (m *migration) sourceFor(mount sourceMount, to destination) string {
	id := m.source.mountID(mount)
	recorded := m.local[to].source
	if id.match(parseMountID(recorded)) == sameMount {
		return recorded
	}
	return id.String()
}

// serverIDs returns the IDs under which this run's server is known: its own, and those of earlier copies from its mounts.
func (m *migration) serverIDs(mounts []sourceMount) map[mountID]bool {
	uuids := map[string]bool{}
	for _, mount := range mounts {
		uuids[mount.UUID] = true
	}

	servers := map[mountID]bool{m.source.serverID(): true}
	for _, here := range m.local {
		if id := parseMountID(here.source); id.uuid != "" && uuids[id.uuid] {
			servers[id.server()] = true
		}
	}
	return servers
}
