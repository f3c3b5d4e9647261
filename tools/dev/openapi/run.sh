#!/usr/bin/env bash
# Checks the OpenAPI documents with third-party tools, against bin/cryptoserved: tools/dev/openapi/run.sh DIR
#
# Two linters and three TypeScript generators must accept the documents, and one generated client calls a node.
# Node.js, the npm packages and the generated code are left in DIR.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
root=$PWD

mkdir -p "$1"
cp tools/dev/openapi/*.{json,ts,yaml} "$1"
cd "$1"

export DO_NOT_TRACK=1 SCARF_ANALYTICS=false REDOCLY_TELEMETRY=off REDOCLY_SUPPRESS_UPDATE_NOTICE=true
export npm_config_update_notifier=false
PATH=$PWD/nodejs/bin:$PWD/node_modules/.bin:$PATH

# Debian 12's Node.js is too old.
if ! printf 'v26\n%s\n' "$(node --version 2>/dev/null)" | sort --version-sort --check=quiet; then
	if ! command -v micromamba >/dev/null; then
		echo "install Node.js 26 or later, or micromamba, which this script uses to install Node.js" >&2
		exit 1
	fi
	micromamba create --quiet --yes --prefix "$PWD/nodejs" --override-channels --channel conda-forge nodejs=26
	hash -r
fi
if ! cmp -s package-lock.json node_modules/installed.json; then
	npm ci --ignore-scripts --no-audit --no-fund --loglevel error
	cp package-lock.json node_modules/installed.json
fi

state=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$state"' EXIT

documents=("$root/api/openapi.yaml" "$root/api/bootstrap/openapi.yaml")
{
	redocly lint --config redocly-lint.yaml --format stylish "${documents[@]}"
	spectral lint --ruleset spectral.yaml --fail-severity warn "${documents[@]}"
} &
linters=$!

mkfifo "$state/out"
"$root/bin/cryptoserved" dev --dir "$state/node" --listen 127.0.0.1:0 >"$state/out" 2>"$state/log" &
exec 3<"$state/out"
if ! read -r _ url <&3; then # "ready URL"
	cat "$state/log" >&2
	exit 1
fi

rm -rf generated out
curl --silent --show-error --fail --cacert "$state/node/ca.pem" "$url/openapi.json" --output openapi.json
openapi-ts --input ./openapi.json --output generated/hey --no-log-file
openapi-typescript "${documents[0]}" --output generated/schema.ts
swagger-typescript-api generate --path "${documents[0]}" --output generated/swagger --silent
tsc
NODE_EXTRA_CA_CERTS=$state/node/ca.pem CRYPTOSERVE_SERVER=$url CRYPTOSERVE_TOKEN_FILE=$state/node/app.token \
	node --test-reporter spec out/client.test.js
wait "$linters"
