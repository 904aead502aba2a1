#!/usr/bin/env bash
# Writes what people install into dist/. The files depend only on the commit, VERSION, IMAGE, URL and
# PLATFORMS.
set -euo pipefail
cd "$(dirname "$0")/.."
export LC_ALL=C
fail() { echo "$*" >&2; exit 1; }
step() { printf '%d:%02d %s\n' $((SECONDS / 60)) $((SECONDS % 60)) "$*"; }

supported="darwin/amd64 darwin/arm64 linux/amd64 linux/arm64 windows/amd64 windows/arm64"
platforms=$(tr -s ', ' '\n' <<< "${PLATFORMS:-$supported}" | sort -u)
image=${IMAGE:-hostformat}
[[ ${VERSION:-} =~ ^v[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$ ]] || fail "VERSION=${VERSION:-}: must be like v1.2.3 or v1.2.3-rc.1. Run, for example: make release VERSION=v1.2.3"
[[ $image =~ ^([a-z0-9.-]+:[0-9]+/)?[a-z0-9._/-]+$ ]] || fail "IMAGE=$image: must be in lower case and have no tag, like registry.example.com/hostformat"
for platform in $platforms; do
	[[ " $supported " = *" $platform "* ]] || fail "PLATFORMS: $platform: must be one of $supported"
done
[[ $platforms = *linux/* ]] || fail "PLATFORMS: must include linux/amd64 or linux/arm64, for the image"

commit=$(git rev-parse HEAD)
GOTOOLCHAIN=$(sed -n 's/^toolchain //p' go.mod)
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
SOURCE_DATE_EPOC=$SOURCE_DATE_EPOCH # regctl spells it without H
export GOTOOLCHAIN SOURCE_DATE_EPOCH SOURCE_DATE_EPOC CGO_ENABLED=0
work=bin/release
PATH=$PWD/$work/tools:$PATH

# Tools and programs have the same flags, so that they share compiled packages. The linker would
# drop the debug information.
build() {
	local stamp=unbounded-cloud.io/hostformat/internal/version
	go build -trimpath -buildvcs=false -gcflags=all=-dwarf=false -ldflags="-s -w -X $stamp.release=$VERSION -X $stamp.commit=$commit" "$@" \
		2> >(grep -v '^go: downloading' >&2)
}

# archive COMMAND NAME ARCHIVE [FILE...] packs a program of cmd under a name, with its bill of
# materials, its licences and other files.
archive() {
	local command=$1 name=$2 archive=$3 dir=$work/$GOOS-$GOARCH/$1.files exe
	shift 3
	exe=$(go env GOEXE)
	mkdir "$dir"
	cp "$@" "$work/$GOOS-$GOARCH/$command$exe" "$dir"
	[ "$command" = "$name" ] || mv "$dir/$command$exe" "$dir/$name$exe"
	# The checksums of the tool differ on each machine that builds it.
	cyclonedx-gomod bin -json -std -noserial -notimestamp -version "$VERSION" "$dir/$name$exe" \
		| sed '/^    "tools": \[/,/^    \],/d' > "$dir/sbom.cdx.json"
	# Without GOROOT, a go-licenses that is built with -trimpath takes every package for one of Go.
	GOROOT=$(go env GOROOT) go-licenses save "./cmd/$command" --force --save_path="$work/licences" 2> "$work/log" || fail "$(cat "$work/log")"
	mkdir "$work/licences/std"
	cp "$(go env GOROOT)/LICENSE" "$work/licences/std/"
	(cd "$work/licences" && find . -type f | sort | xargs tail -n +1) > "$dir/LICENSES.txt"
	pack "$dir" > "$archive"
}

# programs PLATFORM writes the archives of a platform, and adds it to the manifest for krew.
programs() (
	export GOOS=${1%/*} GOARCH=${1#*/}
	suffix=${VERSION}_${GOOS}_$GOARCH.tar.gz
	if [ "$GOOS" = linux ]; then
		build -o "$work/$GOOS-$GOARCH/" ./cmd/...
		archive agent hostformat-agent "dist/hostformat-agent_$suffix" manifests/agent/hostformat-agent.*
		archive webhook webhook "$work/$GOOS-$GOARCH/layer.tar.gz"
	else
		build -o "$work/$GOOS-$GOARCH/" ./cmd/kubectl-hostformat
	fi
	archive kubectl-hostformat kubectl-hostformat "dist/kubectl-hostformat_$suffix" cmd/kubectl-hostformat/kubectl_complete-hostformat
	cat >> dist/hostformat.krew.yaml <<- EOF
		    - selector: {matchLabels: {os: $GOOS, arch: $GOARCH}}
		      uri: ${URL:-}/kubectl-hostformat_$suffix
		      sha256: $(sha256sum "dist/kubectl-hostformat_$suffix" | cut -d' ' -f1)
		      bin: kubectl-hostformat$(go env GOEXE)
	EOF
)

rm -rf dist $work
mkdir dist
step "compiling the tools"
build -o $work/tools/ ./release/pack
build -o $work/tools/ -modfile=go.tools.mod github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod \
	github.com/google/go-licenses/v2 github.com/regclient/regclient/cmd/regctl sigs.k8s.io/kustomize/kustomize/v5

sed "s/VERSION/$VERSION/" release/krew.yaml > dist/hostformat.krew.yaml
for platform in $platforms; do
	step "compiling and packing $platform, which takes a few minutes the first time"
	programs "$platform"
done

step "writing the image" # with regctl, which needs neither docker nor a registry
layout=ocidir://$work/image
images=()
for dir in "$work"/linux-*; do
	architecture=${dir##*-}
	gunzip "$dir/layer.tar.gz"
	regctl image create "$layout:$architecture" --platform "linux/$architecture" --created "$(git log -1 --format=%cI)" \
		--label org.opencontainers.image.title=hostformat --label org.opencontainers.image.licenses=Apache-2.0 \
		--label "org.opencontainers.image.version=$VERSION" --label "org.opencontainers.image.revision=$commit"
	regctl image mod "$layout:$architecture" --replace --user 65532:65532 --config-entrypoint '["/webhook"]' \
		--layer-add "tar=$dir/layer.tar,mediaType=application/vnd.oci.image.layer.v1.tar+gzip"
	images+=(--ref "$layout:$architecture")
done > /dev/null
regctl index create "$layout:$VERSION" "${images[@]}"
regctl image export --name "$image:$VERSION" "$layout:$VERSION" "dist/hostformat-image_$VERSION.tar"
tag=$VERSION@$(regctl image digest "$layout:$VERSION")

step "writing the manifests and the chart"
for overlay in crds webhook-only standalone agent monitoring; do
	kustomize build "manifests/$overlay" | sed "s|image: hostformat:latest$|image: $image:$tag|" > "dist/$overlay.yaml"
done
git archive --prefix=hostformat/ --output="dist/hostformat-manifests_$VERSION.tar.gz" HEAD manifests ':!*.go' ':!*_test.yaml'
chart=$work/chart/hostformat
mkdir $work/chart
cp -RL chart $chart
while read -r ignored; do find $chart -name "$ignored" -delete; done < chart/.helmignore
sed "s|repository: hostformat$|repository: $image|; s|tag: \"\"$|tag: \"$tag\"|" chart/values.yaml > $chart/values.yaml
sed "/^#/d; s/^version: .*/version: ${VERSION#v}/; s/^appVersion: .*/appVersion: $VERSION/" chart/Chart.yaml > $chart/Chart.yaml
pack $work/chart > "dist/hostformat-${VERSION#v}.tgz"

cd dist
sha256sum -- * > SHA256SUMS
step "the release is in dist/"
