#!/usr/bin/env bash
# Copies the licences and notices of Go, and of each module that a program links, into a folder:
# licenses.sh DIR [BUILD FLAG]... PACKAGE. Run it with the GOOS, GOARCH and CGO_ENABLED of the build.
set -euo pipefail
shopt -s nullglob nocaseglob
out=$1 go=${GO:-go}
shift

# collect copies those of one folder: FOLDER NAME.
collect() {
	local file
	for file in "$1"/{licen[cs]e,unlicense,copying,notice,patents}*; do
		if [[ -f $file && $file != *.go && ! -e $out/$2/${file##*/} ]]; then
			mkdir -p "$out/$2"
			install -m 644 "$file" "$out/$2"
		fi
	done
}

require() {
	local found=("$out/$1"/{licen[cs]e,unlicense,copying}*)
	((${#found[@]} > 0)) || { echo "licenses.sh: $1 has no licence file, so it may not be distributed: use a version that has one" >&2 && exit 1; }
}

root=$("$go" env GOROOT)
[[ -f $root/LICENSE ]] || root=$root/.. # as Homebrew installs Go
collect "$root" go
require go

"$go" list -deps -f '{{if and .Module (not .Module.Main)}}{{.Module.Path}} {{.ImportPath}} {{.Dir}}{{end}}' "$@" |
	while read -r module package dir; do
		# A module can hold others' code, whose licence is in a folder between the package and the module's root.
		while [[ $package == "$module"/* ]]; do
			collect "$dir" "$package"
			dir=${dir%/*} package=${package%/*}
		done
		collect "$dir" "$module"
		require "$module"
	done
