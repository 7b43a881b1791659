# Builds and tests each commit.  For a tag such as v0.7, it also publishes the Debian packages and the source archive
# as a release, and pushes the images and the volume.  Set the repository's variable IMAGE_REGISTRY to the registry's
# host.  For a registry other than GitHub's, also set the secret IMAGE_REGISTRY_TOKEN.
#
# This workflow passes actionlint, but has never run.
name: build

on:
  push:
    branches: [main]
    tags: ['v*']
  pull_request:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-24.04
    container:
      image: debian:bookworm
      options: --init --shm-size=1g
    timeout-minutes: 45
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v7
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: make check
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: logs
          path: test_output/

  packages:
    if: github.ref_type == 'tag'
    needs: check
    runs-on: ubuntu-24.04
    container: debian:${{ matrix.debian }}
    strategy:
      matrix:
        debian: [bookworm, trixie]
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates dpkg-dev git
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - name: Compare the tag with the version
        run: grep -qxF "default_version = '${GITHUB_REF_NAME#v}'" risk_alert.control
      - name: Build the packages
        env:
          DEBIAN: ${{ matrix.debian }}
        run: |
          apt-get build-dep -y ./
          pg_buildext updatecontrol
          dpkg-buildpackage -b -us -uc
          mkdir packages
          for file in ../*.deb; do cp "$file" "packages/$(basename "$file" .deb).$DEBIAN.deb"; done
      - uses: actions/upload-artifact@v7
        with:
          name: packages-${{ matrix.debian }}
          path: packages/

  images:
    needs: packages
    runs-on: ubuntu-24.04
    permissions:
      contents: read
      packages: write
    strategy:
      matrix:
        include:
          - {major: 15, target: image, suffix: ''}
          - {major: 18, target: image, suffix: ''}
          - {major: 18, target: volume, suffix: '-volume'}
    env:
      MAJOR: ${{ matrix.major }}
      TARGET: ${{ matrix.target }}
      SUFFIX: ${{ matrix.suffix }}
      REGISTRY: ${{ vars.IMAGE_REGISTRY }}
      TOKEN: ${{ secrets.IMAGE_REGISTRY_TOKEN || github.token }}
    steps:
      - uses: actions/checkout@v7
      - name: Build and push the image
        run: |
          image="${REGISTRY:?set the variable IMAGE_REGISTRY of the repository}/${GITHUB_REPOSITORY,,}"
          image="$image:${GITHUB_REF_NAME#v}-pg$MAJOR$SUFFIX"
          docker build --pull --build-arg "PG_MAJOR=$MAJOR" --target "$TARGET" -t "$image" .
          docker login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          docker push "$image"

  release:
    needs: packages
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          pattern: packages-*
          merge-multiple: true
          path: packages
      - name: Publish the packages and the source archive
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          make dist
          gh release create "$GITHUB_REF_NAME" --notes 'See CHANGELOG.md.' packages/*.deb risk_alert-*.tar.gz
