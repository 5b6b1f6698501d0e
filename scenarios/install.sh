#!/usr/bin/env bash
# Installs the last commit as users do, from a clone and from an archive, and runs nova dev and
# nova demo after the clone is gone. DIST names a directory with archives that are built already.
set -euo pipefail
repository=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
dir=$(mktemp -d)
server=
stop() {
	if [[ -n $server ]]; then kill "$server" && wait "$server"; fi
	server=
}
trap 'stop || true; rm -rf "$dir"' EXIT
fail() { echo "install.sh: $*" >&2 && exit 1; }
export AWS_EC2_METADATA_DISABLED=true
os=$(go env GOOS) arch=$(go env GOARCH)

git -c advice.detachedHead=false clone -q "file://$repository" "$dir/clone"
make -C "$dir/clone" install PREFIX="$dir/prefix"
if [[ -z ${DIST:-} ]]; then
	DIST=$dir/dist
	# With these two settings the packages that are compiled already can be used.
	CGO_ENABLED=$(go env CGO_ENABLED) TRIMPATH=false make -C "$dir/clone" dist DIST="$DIST" PLATFORMS="$os/$arch"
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
	"$nova" dev --listen 127.0.0.1:0 >dev.txt &
	server=$!
	for _ in $(seq 600); do
		address=$(grep -som1 '127\.0\.0\.1:[0-9]*' dev.txt) && break
		sleep 0.1
	done
	[[ -n $address ]] || fail "$nova dev has not started"
	"$nova" stream --server "$address" create s
	echo hello | "$nova" stream --server "$address" append s
	[[ $("$unpacked/nova-server" stream --server "$address" read s) == hello ]] || fail "the record is not read back"
	stop
	"$nova" demo >demo.txt 2>&1 || fail "$nova demo: $(cat demo.txt)"
	echo "ok: dev and demo of $nova"
done
