# Where `npm run release:publish` sends a release: see docs/operations/hosting.md.
# Fill in every field, with `none` for a registry that you do not use. Credentials do not belong here.

# The source repository's web page, such as https://git.example.com/platform/rollcall
repository: ""
# A directory that accepts HTTP PUT, such as https://files.example.com/rollcall
# It receives all files of the release, and serves the Go module.
files: ""
# Such as https://npm.example.com
npm: ""
# Without a tag, such as registry.example.com/rollcall
image: ""
# Such as oci://registry.example.com/charts
charts: ""
# The upload URL, such as https://pypi.example.com/legacy/
pypi: ""
# The URL for pip, such as https://pypi.example.com/simple
pypi_index: ""
# Such as https://maven.example.com/releases
maven: ""

# Maven Central accepts only a group that you own. Java packages keep their names.
maven_group: local.rollcall
# The fingerprint of the GnuPG key that signs SHA256SUMS and the Maven artifacts.
signing_key: none
