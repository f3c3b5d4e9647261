//go:build e2e

package installtest

import "strings"

// transit returns a command that sends a request to the Vault-compatible API at the service name.
func transit(operation, body string) string {
	return `curl -fsS --max-time 10 --cacert ca.pem -H "X-Vault-Token: $(cat web.token)" -d "` + body + `" https://` +
		serviceName + ":8443/v1/transit/" + operation + "/web-1"
}

// enrollClients adds a Vault client and a KMIP client to the manual's application, and has them encrypt. All of them
// know only the service name, and must work with each node.
func (s *site) enrollClients() {
	s.alice(`echo for REST | cryptoserve encrypt --context user-pii --token-file app_shop_*.json >rest.enc
cryptoserve app create web --keyless --grant 'web-*' --manage 'web-*'
cryptoserve app token create web -o web.token
cryptoserve kmip enroll db-1
` + transit("encrypt", `{\"plaintext\": \"VmF1bHQ=\"}`) + ` | grep -o 'vault:v1:[^"]*' >vault.enc`)
	for _, m := range s.nodes {
		s.desk.resolve(serviceName, m)
		s.useClients()
	}
	s.desk.resolve(serviceName, s.nodes[0])
}

// useClients requires the unchanged REST, Vault and KMIP clients and a directory user to be served at the service name.
func (s *site) useClients() {
	s.t.Helper()
	s.awaitReady(serviceName)
	s.alice("cryptoserve decrypt --context user-pii --token-file app_shop_*.json rest.enc | grep 'for REST'")
	s.alice(transit("decrypt", `{\"ciphertext\": \"$(cat vault.enc)\"}`) + " | grep VmF1bHQ=")
	s.alice(kmipLocate(serviceName))
	s.alice(`export CRYPTOSERVE_HOME=$HOME/carol; echo directory-password |
	cryptoserve login --user carol --password-stdin --server https://` + serviceName + `:8443 --ca ca.pem
cryptoserve whoami | grep admin`)
}

// switchOverAndBack joins a standby that has no settings of its own, and moves the service to it by changing the
// service name. It then moves the service back and removes the standby.
func (s *site) switchOverAndBack() {
	standby := s.addHost(8, "dr-1")
	s.joinStandby(standby)

	switchOver := func(to ...*host) {
		var names []string
		for _, m := range to {
			names = append(names, m.name)
		}
		s.desk.await(asUser("alice", s.line("runbooks/standby.md", "cluster switchover", "NODES", strings.Join(names, " "))))
		s.desk.resolve(serviceName, to[0])
		s.useClients()
	}

	s.alice(s.block(setupPage, "login --user alice", "password-alice.txt", "password",
		serviceName, s.nodes[0].fqdn()+":8443,https://"+standby.fqdn()))
	switchOver(standby)
	s.backUp()
	switchOver(s.nodes...)
	s.alice("cryptoserve cluster remove " + standby.name + " --yes --reason drill")
	standby.powerOff()
	s.awaitHealthy()
}
