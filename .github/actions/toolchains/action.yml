name: Toolchains
description: Installs the toolchains that .ci/check-toolchains requires, and micromamba.

runs:
  using: composite
  steps:
    - uses: actions/setup-node@v7
      with:
        node-version-file: .nvmrc
    - uses: actions/setup-python@v7
      with:
        python-version: '3.15'
    - uses: actions/setup-go@v7
      with:
        go-version: '1.27'
        cache: false
    - uses: actions/setup-java@v6
      with:
        distribution: temurin
        java-version: 25
    # Maven has no official action, so the runner's Maven downloads it.
    - shell: bash
      working-directory: ${{ runner.temp }}
      env:
        VERSION: 3.10.3
      run: |
        mvn --batch-mode --quiet dependency:copy -DoutputDirectory=. \
          "-Dartifact=org.apache.maven:apache-maven:$VERSION:tar.gz:bin"
        tar -xzf "apache-maven-$VERSION-bin.tar.gz"
        echo "$PWD/apache-maven-$VERSION/bin" >>"$GITHUB_PATH"
    - uses: mamba-org/setup-micromamba@v3
