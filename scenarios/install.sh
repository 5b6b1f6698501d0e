#!/usr/bin/env bash
# Installs the last commit as users do, from a clone and from an archive, and runs nova dev, nova demo
# and nova-server serve after the clone is gone. It needs Node and npm for S2's client.
# DIST names a directory with archives that are built already. STORE has flags that give serve an empty
# bucket, such as "--s3 URL --bucket NAME"; by default it uses the Versity gateway of nova dev.
set -euo pipefail
repository=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
dir=$(mktemp -d)
servers=()
stop() { # The latest first.
	while ((${#servers[@]})); do
		local last=${servers[0]}
		servers=("${servers[@]:1}")
		kill "$last" && wait "$last" || return
	done
}
trap 'stop || true; rm -rf "$dir"' EXIT
fail() { echo "install.sh: $*" >&2 && exit 1; }
export AWS_EC2_METADATA_DISABLED=true
# start FILE COMMAND... starts a server with its output in FILE, and sets address to the one that it serves.
start() {
	"${@:2}" --listen 127.0.0.1:0 >"$1" 2>&1 &
	servers=($! ${servers[@]+"${servers[@]}"})
	for _ in $(seq 600); do
		address=$(grep -Esom1 '(--server |url=)http://127\.0\.0\.1:[0-9]+' "$1") && address=${address##*/} && return
		sleep 0.1
	done
	fail "${*:2} has not started: $(cat "$1")"
}
os=$(go env GOOS) arch=$(go env GOARCH)

git -c advice.detachedHead=false clone -q "file://$repository" "$dir/clone"
make -C "$dir/clone" install PREFIX="$dir/prefix"
if [[ -z ${DIST:-} ]]; then
	DIST=$dir/dist
	# With this setting the packages that are compiled already can be used.
	TRIMPATH=$(go env GOFLAGS | grep -qe -trimpath && echo true || echo false) make -C "$dir/clone" dist DIST="$DIST" PLATFORMS="$os/$arch"
fi
rm -rf "$dir/clone"
(cd "$DIST" && if command -v sha256sum >/dev/null; then sha256sum -c SHA256SUMS; else shasum -a 256 -c SHA256SUMS; fi)
tar -C "$dir" -xzf "$DIST"/nova-*-"$os-$arch".tar.gz
unpacked=$(echo "$dir"/nova-*)

version=${unpacked#"$dir"/nova-}
[[ $("$unpacked/nova-server" version) == "nova ${version%-"$os-$arch"},"* ]] || fail "nova-server does not have the archive's version"
modules=$(go version -m "$unpacked/nova-server" | grep -w dep)
if grep -E versitygw <<<"$modules" || grep -qaE 'nova/(sim|faults)[./]' "$unpacked/nova-server"; then
	fail "nova-server links the embedded S3 server or the simulator"
fi
echo "outside modules: $(wc -l <<<"$modules") in nova-server, $(go version -m "$unpacked/nova" | grep -cw dep) in nova"

for nova in "$dir/prefix/bin/nova" "$unpacked/nova"; do
	cd "$(mktemp -d "$dir/run.XXXXXX")"
	start dev.txt "$nova" dev
	"$nova" stream --server "$address" create s
	echo hello | "$nova" stream --server "$address" append s
	[[ $("$unpacked/nova-server" stream --server "$address" read s) == hello ]] || fail "the record is not read back"
	stop
	"$nova" demo >demo.txt 2>&1 || fail "$nova demo: $(cat demo.txt)"
	echo "ok: dev and demo of $nova"
done

cd "$(mktemp -d "$dir/run.XXXXXX")"
start serve.txt "$unpacked/nova-server" serve --data alone
"$unpacked/nova-server" stream --server "$address" create s
echo hello | "$unpacked/nova-server" stream --server "$address" append s
"$unpacked/nova-server" verify --data alone
stop
rm serve.txt
echo "ok: nova-server serve without a bucket"

if [[ -z ${STORE:-} ]]; then
	start dev.txt "$unpacked/nova" dev
	read -r _ _ url key secret < <(grep '^S3 ' dev.txt)
	export "${key?}" "${secret?}"
	STORE="--s3 $url --bucket nova-standard --s3-prefix served"
fi
NOVA_TOKEN=$("$unpacked/nova-server" token admin --file tokens --basin '*' --may read,append,manage)
read -ra store <<<"$STORE"
start serve.txt "$unpacked/nova-server" serve --data data --tokens tokens "${store[@]}"
NOVA_TOKEN=$NOVA_TOKEN SERVER=http://$address "$repository/scenarios/clients/run.sh" s2.mjs
"$unpacked/nova-server" verify --data data
stop
echo "ok: nova-server serve with S2's client"
