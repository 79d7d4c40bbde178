# Publishes a tag to the addresses in packaging/release.yaml. docs/development/releasing.md lists the secrets.
name: Release

on:
  push:
    tags: ['v[0-9]*']

permissions:
  contents: read

# The list of Go versions is read and then replaced.
concurrency: release

jobs:
  build:
    name: build ${{ matrix.arch }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 40
    strategy:
      matrix:
        include:
          - {arch: x64, runner: ubuntu-24.04, parts: '', files: '*'}
          - {arch: arm64, runner: ubuntu-24.04-arm, parts: linux image, files: '*-arm64.*'}
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/toolchains
      - name: Check that the tag is the version
        run: test "$GITHUB_REF_NAME" = "v$(node --print 'require("./package.json").version')"
      - run: npm ci && npm run release ${{ matrix.parts }}
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.arch }}
          path: build/release/${{ matrix.files }}
          if-no-files-found: error

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: release
    permissions:
      contents: write # the tag's release
      packages: write # ghcr.io
      id-token: write # npm's trusted publishing
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/toolchains
      - run: npm ci --ignore-scripts
      - uses: actions/download-artifact@v8
        with:
          path: build/release
          merge-multiple: true
      - run: sha256sum rollcall*-arm64.* >>SHA256SUMS
        working-directory: build/release
      - name: Write the credentials
        env:
          NETRC: ${{ secrets.NETRC }}
          NPMRC: ${{ secrets.NPMRC }}
          DOCKER_CONFIG_JSON: ${{ secrets.DOCKER_CONFIG_JSON || '{}' }}
          MAVEN_SETTINGS: ${{ secrets.MAVEN_SETTINGS || '<settings/>' }}
          SIGNING_KEY: ${{ secrets.SIGNING_KEY }}
        run: |
          umask 077
          mkdir -p ~/.docker ~/.m2
          printenv NETRC >~/.netrc
          printenv NPMRC >~/.npmrc
          printenv DOCKER_CONFIG_JSON >~/.docker/config.json
          printenv MAVEN_SETTINGS >~/.m2/settings.xml
          if [ -n "$SIGNING_KEY" ]; then printenv SIGNING_KEY | gpg --batch --import; fi
      - name: Log in to GitHub's registry
        env:
          REGISTRY: ghcr.io
          ACTOR: ${{ github.actor }}
          TOKEN: ${{ github.token }}
        run: |
          if grep -q "^[^#]*$REGISTRY/" packaging/release.yaml && ! grep -qF "$REGISTRY" ~/.docker/config.json; then
            printenv TOKEN | docker login "$REGISTRY" --username "$ACTOR" --password-stdin
          fi
      - name: Publish
        run: npm run release:publish
        env:
          GH_TOKEN: ${{ github.token }}
          TWINE_USERNAME: ${{ secrets.TWINE_USERNAME }}
          TWINE_PASSWORD: ${{ secrets.TWINE_PASSWORD }}
