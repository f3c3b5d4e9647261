//go:build e2e

package installtest

import (
	"regexp"
	"strings"
)

const loadBalancers = "operate/load-balancers.md"

// corporateCA creates a CA in /root/corp.
const corporateCA = `mkdir -p /root/corp; cd /root/corp
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=Example \
	-keyout ca.key -out company-ca.pem
install -m 644 company-ca.pem /etc/cryptoserve/company-ca.pem
`

// ldapServer runs OpenLDAP with one user, carol. The shell variables LDAP_NAME and LDAP_URL hold the subject
// alternative name of its certificate and the URL that it listens at.
const ldapServer = `cd /root/corp; mkdir db
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=Directory \
	-CA company-ca.pem -CAkey ca.key \
	-addext basicConstraints=CA:FALSE -addext subjectAltName=$LDAP_NAME -keyout ldap.key -out ldap.pem
cat >slapd.conf <<EOF
include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
TLSCertificateFile /root/corp/ldap.pem
TLSCertificateKeyFile /root/corp/ldap.key
database mdb
directory /root/corp/db
suffix dc=example,dc=com
EOF
slapadd -f slapd.conf <<EOF
dn: dc=example,dc=com
objectClass: domain
dc: example

dn: cn=cryptoserve,dc=example,dc=com
objectClass: person
cn: cryptoserve
sn: service
userPassword: service-password

dn: uid=carol,dc=example,dc=com
objectClass: inetOrgPerson
uid: carol
cn: Carol
sn: Example
userPassword: directory-password

dn: cn=key-admins,dc=example,dc=com
objectClass: groupOfNames
cn: key-admins
member: uid=carol,dc=example,dc=com
EOF
slapd -f /root/corp/slapd.conf -h $LDAP_URL </dev/null >slapd.log 2>&1
`

// directory runs ldapServer on loopback, and adds it to the node's configuration.
const directory = "LDAP_NAME=IP:127.0.0.1 LDAP_URL=ldaps://127.0.0.1:1636\n" + ldapServer + `
echo service-password >bind-password
install -m 640 -g cryptoserve bind-password /etc/cryptoserve/
cat >>/etc/cryptoserve/config.yaml <<EOF
sign_in:
  providers:
  - name: corp
    preset: ldap
    tenant: default
    urls: ["ldaps://127.0.0.1:1636"]
    ca_file: /etc/cryptoserve/company-ca.pem
    bind_dn: cn=cryptoserve,dc=example,dc=com
    bind_password_file: /etc/cryptoserve/bind-password
    base_dn: dc=example,dc=com
    role_mapping: {"cn=key-admins,dc=example,dc=com": [admin]}
EOF
`

// loginThroughLoadBalancer puts the host's node behind HAProxy in passthrough mode with a corporate certificate. A
// directory user then logs in from another host, whose address must appear in the audit log.
func (m *host) loginThroughLoadBalancer() {
	desk := m.start("desk", "10.78.0.2")
	desk.run(noninteractive + manual(m.t, "From the repository"))
	desk.resolve("keys.example.com", m)

	m.run(noninteractive + "apt-get install --yes haproxy slapd")
	m.run(corporateCA + directory)
	m.run("cat >>" + configFile + " <<EOF\nnames: [keys.example.com]\n" +
		m.block(loadBalancers, "proxy_protocol:", "10.0.0.7", m.address) + "EOF\nsystemctl restart cryptoserve")
	m.run(client + "cd /root/corp\n" + m.block(tlsPage, "cryptoserved certificate request") +
		"openssl x509 -req -in node-1.csr -copy_extensions copy -CA company-ca.pem -CAkey ca.key -out node-1.pem\n" +
		m.block(tlsPage, "cryptoserved certificate install"))

	config := m.block(loadBalancers, "send-proxy-v2", "node-1.example.com", m.address)
	config = regexp.MustCompile(`(?m)^ *server \w+-[23] .*\n`).ReplaceAllString(config, "")
	m.write("root", "/etc/haproxy/haproxy.cfg", config)
	// HAProxy's first health check must already see the certificate, or it marks the node as down for several seconds.
	m.await("curl -fsS --max-time 10 --cacert /root/corp/company-ca.pem --resolve keys.example.com:8443:" + m.address +
		" https://keys.example.com:8443/health/ready")
	m.run("cp /root/corp/company-ca.pem /etc/haproxy/company-ca.pem; systemctl restart haproxy")

	desk.write("root", "/root/company-ca.pem", m.read("/root/corp/company-ca.pem"))
	desk.await("curl -fsS --max-time 10 --cacert /root/company-ca.pem https://keys.example.com/health/ready")
	desk.requireOutput(`echo directory-password |
	cryptoserve login --user carol --password-stdin --server https://keys.example.com --ca /root/company-ca.pem
cryptoserve whoami`, "admin")

	records := m.run(as("alice") + "cryptoserve audit search --action session.login --result success --output json")
	if !strings.Contains(records, `"`+desk.address+`"`) {
		m.t.Errorf("no login record has the client's address %s:\n%s", desk.address, records)
	}
}
