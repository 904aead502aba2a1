# Builds, tests and publishes a release for each tag of a version. SECURITY.md shows how to verify it.
name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  versions:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        kubernetes: ["1.30", "1.31", "1.32", "1.33", "1.34", "1.35", "1.36", "1.37"]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version-file: go.mod
          cache: false
      - run: make e2e KUBERNETES=${{ matrix.kubernetes }}
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    outputs:
      sums: ${{ steps.sums.outputs.sums }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version-file: go.mod
          cache: false
      - name: Name the image, in lower case
        run: echo "IMAGE=ghcr.io/$(tr "[:upper:]" "[:lower:]" <<< "$GITHUB_REPOSITORY")" >> "$GITHUB_ENV"
      - name: Build
        run: make release VERSION="$GITHUB_REF_NAME" IMAGE="$IMAGE" URL="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME"
      - name: Test what was built
        run: |
          KUBEBUILDER_ASSETS=$(go -C test run ./controlplane); export KUBEBUILDER_ASSETS
          go -C test test -v -timeout 1h -run TestRelease ./e2e -release "$PWD/dist"
      - id: sums
        run: echo "sums=$(sha256sum < dist/SHA256SUMS)" >> "$GITHUB_OUTPUT"
  publish:
    needs: [versions, test]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write # creates the release
      packages: write # pushes the image
      id-token: write # signs with the identity of this workflow
      attestations: write # stores the provenance
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version-file: go.mod
          cache: false # nothing that another workflow has stored becomes part of a release
      - uses: sigstore/cosign-installer@6f9f17788090df1f26f669e9d70d6ae9567deba6 # v4.1.2
      - name: Read the changelog
        run: |
          awk -v version="## $GITHUB_REF_NAME" '/^## /{ on = $0 == version; next } on' CHANGELOG.md > notes.md
          grep -q . notes.md || { echo "CHANGELOG.md has no section for $GITHUB_REF_NAME"; exit 1; }
      - name: Name the image, in lower case
        run: echo "IMAGE=ghcr.io/$(tr "[:upper:]" "[:lower:]" <<< "$GITHUB_REPOSITORY")" >> "$GITHUB_ENV"
      - name: Build
        run: make release VERSION="$GITHUB_REF_NAME" IMAGE="$IMAGE" URL="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME"
      - name: Compare with what was tested
        env:
          TESTED: ${{ needs.test.outputs.sums }}
        run: |
          [ "$(sha256sum < dist/SHA256SUMS)" = "$TESTED" ] || { echo "the two builds of this release differ"; exit 1; }
      - name: Push and sign the image
        id: image
        env:
          TOKEN: ${{ github.token }}
        run: |
          regctl=$(go tool -modfile=go.tools.mod -n regctl)
          "$regctl" registry login ghcr.io --user "$GITHUB_ACTOR" --pass-stdin <<< "$TOKEN"
          "$regctl" image import "$IMAGE:$GITHUB_REF_NAME" "dist/hostformat-image_$GITHUB_REF_NAME.tar"
          digest=$("$regctl" image digest "$IMAGE:$GITHUB_REF_NAME")
          cosign sign --yes "$IMAGE@$digest"
          echo "digest=$digest" >> "$GITHUB_OUTPUT"
      - name: Sign the provenance of the image
        uses: actions/attest-build-provenance@a2bbfa25375fe432b6a289bc6b6cd05ecd0c4c32 # v4.1.0
        with:
          subject-name: ${{ env.IMAGE }}
          subject-digest: ${{ steps.image.outputs.digest }}
          push-to-registry: true
          create-storage-record: false
      - name: Sign the provenance of the files
        uses: actions/attest-build-provenance@a2bbfa25375fe432b6a289bc6b6cd05ecd0c4c32 # v4.1.0
        with:
          subject-checksums: dist/SHA256SUMS
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          [[ "$GITHUB_REF_NAME" != *-* ]] || candidate=--prerelease
          gh release create "$GITHUB_REF_NAME" ${candidate:-} --verify-tag --title "$GITHUB_REF_NAME" --notes-file notes.md dist/*
