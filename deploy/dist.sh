#!/usr/bin/env bash
# Builds the release archives and their checksums: dist.sh VERSION DIR OS/ARCH...
set -euo pipefail
version=$1
mkdir -p "$2"
out=$(cd "$2" && pwd)
shift 2
cd "$(dirname "${BASH_SOURCE[0]}")/.."
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT

build() ( # OS/ARCH, file, tags
	export CGO_ENABLED=0 GOOS=${1%/*} GOARCH=${1#*/}
	deploy/licenses.sh "${2%/*}/licenses" -tags "$3" ./cmd/nova
	"${GO:-go}" build -trimpath="${TRIMPATH:-true}" -tags "$3" -ldflags "-s -w -X nova/prod/cluster.version=$version" -o "$2" ./cmd/nova
)

archives=()
for platform in "$@"; do
	name=nova-$version-${platform/\//-}
	mkdir "$stage/$name"
	build "$platform" "$stage/$name/nova" ""
	build "$platform" "$stage/$name/nova-server" server
	cp -R LICENSE ./*.md docs deploy "$stage/$name"
	find cmd core faults internal prod scenarios sim -name README.md | tar -cf - -T - | tar -C "$stage/$name" -xf - # The manual links to them.
	rm "$stage/$name"/deploy/{dist,licenses}.sh
	tar -C "$stage" -czf "$out/$name.tar.gz" "$name"
	archives+=("$name.tar.gz")
done

cd "$out"
if command -v sha256sum >/dev/null; then sha256sum "${archives[@]}"; else shasum -a 256 "${archives[@]}"; fi | tee SHA256SUMS
