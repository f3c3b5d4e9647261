//go:build e2e

package installtest

// What makes a node, as the manual has it: begin on each machine, then firstRun on the first one.
const (
	begin = `printf 'version: 1\nlisten: %s:8443\n' $(hostname) >/etc/cryptoserve/config.yaml
cat >/root/first-run.yaml <<EOF
version: 1
config:
  cluster: {listen: "0.0.0.0:8444", advertise: "$(hostname):8444", name: $(hostname)}
  hsm: {softhsm_dir: /var/lib/cryptoserve/token}
owners: [alice, bob]
custodians: none, I accept the loss
EOF
systemctl enable --now cryptoserve
`
	firstRun = `cryptoserve init --file /root/first-run.yaml -o /root/record.txt
for user in alice bob; do
	export CRYPTOSERVE_HOME=/root/$user
	sed -n "s/.*$user .*first password //p" /root/record.txt >/root/$user.initial
	echo "the password of $user" >/root/$user.password
	cryptoserve login --user $user --password-stdin --server https://$(hostname):8443 --ca /root/record.txt </root/$user.initial
	cryptoserve passwd --current-file /root/$user.initial --password-file /root/$user.password
done
export CRYPTOSERVE_HOME=/root/alice
cryptoserve app create till --grant user-pii --output json | sed -n 's/.*"access_token": "\(.*\)".*/\1/p' >/root/app.token
test -s /root/app.token
`
	// client is an application on the machine, which waits until the node serves.
	client = `export CRYPTOSERVE_SERVER=https://$(hostname):8443 CRYPTOSERVE_CA=/root/record.txt CRYPTOSERVE_TOKEN_FILE=/root/app.token
until curl --silent --fail --output /dev/null --cacert $CRYPTOSERVE_CA $CRYPTOSERVE_SERVER/health/ready; do systemctl --quiet is-active cryptoserve; sleep 0.1; done
`
)

// as has the commands of cryptoserve go on as a user who has signed in.
func as(user string) string { return "export CRYPTOSERVE_HOME=/root/" + user + "\n" }
