#!/usr/bin/env bash
# Runs S2's official client for TypeScript against nova dev, or against another server: SERVE is
# the command that starts it, and the first address on loopback that it prints is the server's.
# With arguments it runs that script of this folder instead, and starts no server. One that ends in .py
# gets the official client for Python. SERVER_CA is the certificate that the script trusts.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
client=@s2-dev/streamstore@0.27.0
dir=$(mktemp -d)
server=
finish() {
	if [ -n "$server" ]; then kill "$server" 2>/dev/null && wait "$server" || true; fi
	rm -rf "$dir"
}
trap finish EXIT

if [[ ${1:-} == *.py ]]; then
	PIP_ROOT_USER_ACTION=ignore python3 -m pip install --quiet --no-compile --disable-pip-version-check --target "$dir" s2-sdk==0.13.0 >&2
	SSL_CERT_FILE=${SERVER_CA:-} PYTHONPATH=$dir python3 "$@"
	exit
fi
cp ./*.mjs "$dir"
(cd "$dir" && npm install --prefer-offline --fetch-retries=5 --no-audit --no-fund --silent "$client")
if [ $# -gt 0 ]; then
	(cd "$dir" && NODE_EXTRA_CA_CERTS=${SERVER_CA:-} node "$@")
	exit
fi

serve=${SERVE:-bin/nova dev --data "$dir/data" --listen 127.0.0.1:0}
(cd ../.. && eval "exec $serve") >"$dir/server.txt" &
server=$!
for _ in $(seq 600); do
	address=$(grep -om1 '127\.0\.0\.1:[0-9]*' "$dir/server.txt") && break
	kill -0 "$server" || { echo "the server has ended: $serve" >&2; exit 1; }
	sleep 0.1
done
SERVER=http://$address timeout 120 node "$dir/s2.mjs"
