#!/bin/sh
# Runs the conformance suite against SeaweedFS, which micromamba installs from conda-forge.
# Set WEED to use a binary of your own, and NOVA_S3_KNOWN_FAULTS if its faults differ.
set -eu
cd "$(dirname "$0")/.."
GO=${GO:-go}
version=4.18
known='list: bytewise, under a prefix, after a key, so many
copy: ranges, between stores, of what is gone'
export NOVA_S3_KNOWN_FAULTS="${NOVA_S3_KNOWN_FAULTS-$known}"
cache=${XDG_CACHE_HOME:-$HOME/.cache}/nova-servers/seaweedfs-$version
weed=${WEED:-$cache/bin/weed}

if [ -z "${WEED:-}" ] && [ ! -x "$weed" ]; then
	if ! command -v micromamba >/dev/null; then
		echo "SeaweedFS $version is needed: install micromamba, or set WEED to the path of weed" >&2
		exit 1
	fi
	micromamba create -q -y -p "$cache" -c conda-forge "seaweedfs=$version"
fi

dir=$(mktemp -d)
port=${NOVA_S3_PORT:-18333}
export AWS_ACCESS_KEY_ID=nova AWS_SECRET_ACCESS_KEY=nova-soak-secret
"$weed" mini -dir="$dir" -ip=127.0.0.1 -ip.bind=127.0.0.1 -admin.ui=false -webdav=false -s3.port="$port" >"$dir.log" 2>&1 &
pid=$!
trap 'kill $pid 2>/dev/null; wait $pid 2>/dev/null || true; rm -rf "$dir"' EXIT

url=http://127.0.0.1:$port
put() {
	curl -sf -m 30 -o /dev/null -X PUT --aws-sigv4 aws:amz:us-east-1:s3 -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
		-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@"
}

# SeaweedFS answers at once, but for its first seconds it cannot store an object.
tries=0
until put "$url/ready"; put "$url/ready/object" -H 'Content-Type: text/plain' -d text; do
	tries=$((tries + 1))
	if [ $tries -gt 120 ] || ! kill -0 $pid 2>/dev/null; then
		echo "SeaweedFS stores no object at $url; its log is $dir.log:" >&2
		tail -20 "$dir.log" >&2
		exit 1
	fi
	sleep 0.5
done

NOVA_S3_URL=$url NOVA_S3_ACCESS=$AWS_ACCESS_KEY_ID NOVA_S3_SECRET=$AWS_SECRET_ACCESS_KEY \
	"$GO" test -count=1 -run 'TestServerConforms' -v ./scenarios
rm -f "$dir.log"
